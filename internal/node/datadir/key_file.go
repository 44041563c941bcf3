package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"eggsfs/eggs"
	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
)

// ReadKeySource reads the file of --key-from.
func ReadKeySource(path string) *config.KeySource {
	key, err := auth.LoadKey(path)
	switch {
	case errors.Is(err, eggs.NotExist):
		err = &eggs.Error{Op: "node.Start", Name: path, Kind: eggs.Permission, Err: errors.New(
			"the file of --key-from does not exist")}
	case err == nil && key.Holder().Role != auth.Operator:
		err = &eggs.Error{Op: "node.Start", Name: path, Kind: eggs.Permission, Err: fmt.Errorf(
			"--key-from needs the cluster key, and this is a %s key", key.Holder().Role)}
	}
	return &config.KeySource{Path: path, Key: key, Err: err}
}

// TakeKey reads the cluster's key from the node's key file, or else from --key-from. The first node makes one where
// there is none.
func (s Setup) TakeKey(id *Identity) (*auth.Key, error) {
	source := s.Config.Bootstrap.KeyFrom
	key, err := auth.LoadKey(id.KeyFile)
	if err == nil {
		if text := sourceWarning(source, key); text != "" {
			s.Event("warn", fmt.Sprintf("using key %s in %s, not --key-from: %s", key.Young(), id.KeyFile, text))
		}
		return key, nil
	}
	if !keyFileMissing(id) {
		return nil, err
	}
	if source != nil {
		return source.Key, source.Err
	}
	if !id.First || id.LogExists {
		text := "the cluster's key is not there: copy it from another node and name it with --key-file"
		if s.Config.Bootstrap.CreateCluster && id.Cluster == "" {
			text += "; for a new cluster, give all nodes the same key from 'eggs key new FILE'"
		}
		return nil, &eggs.Error{Op: "node.Start", Name: id.KeyFile, Kind: eggs.Permission, Err: errors.New(text)}
	}
	key, err = auth.CreateKey(id.KeyFile)
	if err == nil {
		s.Event("info", "made the cluster's key at "+id.KeyFile)
	}
	return key, err
}

// CopyKey writes the key of --key-from to the node's key file, if that is missing. A node calls it only after the other
// nodes could refuse the key: the copy of a wrong one would take precedence over the corrected source.
func (s Setup) CopyKey(id *Identity) error {
	source := s.Config.Bootstrap.KeyFrom
	if source == nil || !keyFileMissing(id) {
		return nil
	}
	if source.Err != nil {
		return source.Err
	}
	if err := writeDurably(id.KeyFile, source.Key.Text()); err != nil {
		return err
	}
	s.Event("info", fmt.Sprintf("copied the cluster key from %s to %s", source.Path, id.KeyFile))
	return nil
}

func keyFileMissing(id *Identity) bool {
	_, err := os.Stat(id.KeyFile)
	return errors.Is(err, fs.ErrNotExist)
}

// sourceWarning returns why a new node could not join with the source of a node whose key is own, or "".
func sourceWarning(source *config.KeySource, own *auth.Key) string {
	// A key file has the ids of the keys that the last rotations replaced.
	replaced := func(by, old *auth.Key) bool { return bytes.Contains(by.Text(), []byte(" "+old.Young()+" ")) }
	switch {
	case source == nil:
		return ""
	case source.Err != nil:
		return source.Err.Error()
	case source.Key.Young() == own.Young():
		return ""
	case replaced(own, source.Key):
		return fmt.Sprintf("%s has key %s, which a rotation has replaced; update it, or new nodes cannot join",
			source.Path, source.Key.Young())
	case replaced(source.Key, own):
		return fmt.Sprintf("%s has the newer key %s; if this node has missed a rotation, delete its key file and "+
			"restart it", source.Path, source.Key.Young())
	}
	return fmt.Sprintf("%s has the unrelated key %s, with which no node can join this cluster; replace it with a "+
		"copy of this node's key file", source.Path, source.Key.Young())
}
