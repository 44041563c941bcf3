package promised

import (
	"io/fs"
	"log/slog"
	"time"

	"eggsfs"
	"eggsfs/client"
)

func _() {
	is[func(*client.Client) *eggsfs.FS](eggsfs.New)
	is[func(client.API) *eggsfs.FS](eggsfs.NewView)
	is[func(ctx, string) (*eggsfs.FS, error)](eggsfs.Open)
}

func _(x *eggsfs.Config) {
	is[*string](&x.KeyFile)
	is[*time.Duration](&x.Timeout)
	is[**slog.Logger](&x.Logger)
	is[*bool](&x.NoAtime)
	is[func(ctx, string) (*eggsfs.FS, error)](x.Open)
}

func _(x *eggsfs.FS) {
	is[func(time.Time) *eggsfs.FS](x.At)
	is[func(string, string) (*eggsfs.FS, error)](x.AtSnapshot)
	is[func(string, fs.FileMode) error](x.Chmod)
	is[func(string, int, int) error](x.Chown)
	is[func(string, time.Time, time.Time) error](x.Chtimes)
	is[func() error](x.Close)
	is[func(string, string) error](x.Copy)
	is[func(string) (*eggsfs.Writer, error)](x.Create)
	is[func(string) (*eggsfs.Writer, error)](x.CreateExclusive)
	is[func(string) (string, error)](x.EvalSymlinks)
	is[func(string, string) error](x.Link)
	is[func(string) (fs.FileInfo, error)](x.Lstat)
	is[func(string, string, client.SnapshotOptions) (client.NamedSnapshot, error)](x.MakeSnapshot)
	is[func(string, fs.FileMode) error](x.Mkdir)
	is[func(string, fs.FileMode) error](x.MkdirAll)
	is[func(string) (fs.File, error)](x.Open)
	is[func(string) ([]fs.DirEntry, error)](x.ReadDir)
	is[func(string) ([]byte, error)](x.ReadFile)
	is[func(string) (string, error)](x.ReadLink)
	is[func(string) error](x.Remove)
	is[func(string) error](x.RemoveAll)
	is[func(string, string) error](x.RemoveSnapshot)
	is[func(string, string) error](x.Rename)
	is[func(string, string) error](x.RenameExclusive)
	is[func(string) ([]client.NamedSnapshot, error)](x.Snapshots)
	is[func(string) (fs.FileInfo, error)](x.Stat)
	is[func(string) (fs.FS, error)](x.Sub)
	is[func(string, string) error](x.Symlink)
	is[func(ctx) *eggsfs.FS](x.WithContext)
	is[func(string, []byte, fs.FileMode) error](x.WriteFile)
}

func _(x *eggsfs.Writer) {
	is[func()](x.Abort)
	is[func(fs.FileMode) error](x.Chmod)
	is[func() error](x.Close)
	is[func([]byte) (int, error)](x.Write)
}
