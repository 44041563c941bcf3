package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"eggsfs"
)

// load is a program that uses the Go package or S3, for a row of features.
type load struct {
	source    fs.FS
	names     []string // the files that it works on
	callers   int
	tree, dir string     // without the first slash; dir is also the bucket
	fsys      *eggsfs.FS // nil for S3
	web       http.Client
}

// loads are what `$load NAME CALLERS` does.
var loads = map[string]func(*load) error{
	"go_walk":   (*load).walk,
	"go_remove": func(l *load) error { return l.fsys.RemoveAll(l.tree) },
	"go_read": eachFile(func(l *load, f item) error {
		got, err := l.fsys.ReadFile(l.tree + "/" + f.path)
		return cmp.Or(err, readAs(f, got))
	}),
	"go_readat": eachFile(func(l *load, f item) error {
		file, err := l.fsys.Open(l.tree + "/" + f.path)
		if err != nil {
			return err
		}
		defer file.Close()
		return eachRange(f, func(offset int, piece item) error {
			return readExactly(io.NewSectionReader(file.(io.ReaderAt), int64(offset), rangeSize), piece)
		})
	}),
	"go_write": eachFile(func(l *load, f item) error {
		name := l.dir + "/" + f.path
		return errors.Join(l.fsys.MkdirAll(path.Dir(name), 0o755), l.fsys.WriteFile(name, f.content, 0o644))
	}),

	"s3_bucket":    func(l *load) error { return l.s3("PUT", "", nil).err },
	"s3_list":      (*load).list,
	"s3_delete":    (*load).delete,
	"s3_multipart": eachFile((*load).multipart),
	"s3_put":       eachFile(func(l *load, f item) error { return l.s3("PUT", "/"+f.path, f.content).err }),
	"s3_head":      eachFile(func(l *load, f item) error { return l.s3("HEAD", "/"+f.path, nil).err }),
	"s3_get":       eachFile(func(l *load, f item) error { return l.s3("GET", "/"+f.path, nil).is(f) }),
	"s3_copy": eachFile(func(l *load, f item) error {
		return l.s3("PUT", "/copy/"+f.path, nil, "x-amz-copy-source:"+l.dir+"/"+f.path).err
	}),
	"s3_range": eachFile(func(l *load, f item) error {
		return eachRange(f, func(offset int, piece item) error {
			return l.s3("GET", "/"+f.path, nil, fmt.Sprintf("range:bytes=%d-%d", offset, offset+rangeSize-1)).is(piece)
		})
	}),
}

// runLoad runs one of loads. The variables of featureRun.shell say on what.
func runLoad(name, callers string) error {
	count, countErr := strconv.Atoi(os.Getenv("count"))
	limit, limitErr := strconv.Atoi(callers)
	if countErr != nil || limitErr != nil || loads[name] == nil {
		return fmt.Errorf("load %s %s: no row of the part features runs that", name, callers)
	}
	l := &load{
		source: os.DirFS(os.Getenv("source")), callers: limit, tree: os.Getenv("tree")[1:], dir: os.Getenv("dir")[1:],
		web: http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: limit}},
	}
	err := fs.WalkDir(l.source, ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && len(l.names) < count {
			l.names = append(l.names, name)
		}
		return err
	})
	if err != nil {
		return err
	}
	if strings.HasPrefix(name, "go_") {
		if l.fsys, err = eggsfs.Open(context.Background(), os.Getenv("EGGS_CLUSTER")); err != nil {
			return err
		}
		defer l.fsys.Close()
	}
	return loads[name](l)
}

// eachFile returns a load whose callers call do for each file.
func eachFile(do func(*load, item) error) func(*load) error {
	return func(l *load) error {
		var callers errgroup.Group
		callers.SetLimit(l.callers)
		for _, name := range l.names {
			callers.Go(func() error {
				content, err := fs.ReadFile(l.source, name)
				if err != nil {
					return err
				}
				return do(l, item{name, content})
			})
		}
		return callers.Wait()
	}
}

const rangeSize = 1000 // bytes

// eachRange calls read for scattered pieces of a file: one, or two for each MiB.
func eachRange(f item, read func(offset int, piece item) error) error {
	for i := range max(len(f.content)>>19, 1) {
		offset := (i + 1) * 7919 * 4096 % (len(f.content) - rangeSize)
		if err := read(offset, item{f.path, f.content[offset:][:rangeSize]}); err != nil {
			return err
		}
	}
	return nil
}

func readAs(f item, got []byte) error {
	return verify(f, func(w io.Writer) error { _, err := w.Write(got); return err })
}

func (l *load) foundAll(files int) error {
	if files != len(l.names) {
		return fmt.Errorf("%d files instead of %d", files, len(l.names))
	}
	return nil
}

func (l *load) walk() error {
	files := 0
	err := fs.WalkDir(l.fsys, l.tree, func(_ string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !e.IsDir() {
			files++
		}
		_, err = e.Info()
		return err
	})
	return cmp.Or(err, l.foundAll(files))
}

func (l *load) list() error {
	for keys, token := 0, ""; ; {
		var page struct {
			NextContinuationToken string
			Contents              []struct{}
		}
		if err := l.s3("GET", "?"+token+"list-type=2", nil).parse(&page); err != nil {
			return err
		}
		keys += len(page.Contents)
		if page.NextContinuationToken == "" {
			return l.foundAll(keys)
		}
		token = "continuation-token=" + url.QueryEscape(page.NextContinuationToken) + "&"
	}
}

func (l *load) delete() error {
	deleted := 0
	for keys := range slices.Chunk(l.names, s3Batch) {
		body := []byte("<Delete><Object><Key>" + strings.Join(keys, "</Key></Object><Object><Key>") +
			"</Key></Object></Delete>")
		sum := md5.Sum(body)
		var result struct{ Deleted []struct{} }
		answer := l.s3("POST", "?delete=", body, "content-md5:"+base64.StdEncoding.EncodeToString(sum[:]))
		if err := answer.parse(&result); err != nil {
			return err
		}
		deleted += len(result.Deleted)
	}
	return l.foundAll(deleted)
}

func (l *load) multipart(f item) error {
	var upload struct{ UploadId string }
	if err := l.s3("POST", "/"+f.path+"?uploads=", nil).parse(&upload); err != nil {
		return err
	}
	list := []byte("<CompleteMultipartUpload>")
	for i, part := range slices.Collect(slices.Chunk(f.content, 8<<20)) {
		answer := l.s3("PUT", fmt.Sprintf("/%s?partNumber=%d&uploadId=%s", f.path, i+1, upload.UploadId), part)
		if answer.err != nil {
			return answer.err
		}
		list = fmt.Appendf(list, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, answer.etag)
	}
	return l.s3("POST", "/"+f.path+"?uploadId="+upload.UploadId, append(list, "</CompleteMultipartUpload>"...)).err
}

// s3Answer is the response to a request, or why it has failed.
type s3Answer struct {
	body []byte
	etag string
	err  error
}

func (a s3Answer) is(f item) error    { return cmp.Or(a.err, readAs(f, a.body)) }
func (a s3Answer) parse(to any) error { return cmp.Or(a.err, xml.Unmarshal(a.body, to)) }

// s3 sends a request for the bucket once. Unlike workload.S3 it signs a query and further headers, and keeps its
// connections. The query must be sorted, and a header is "name:value" with the name in lower case.
func (l *load) s3(method, target string, body []byte, headers ...string) s3Answer {
	r, err := http.NewRequest(method, os.Getenv("endpoint")+"/"+l.dir+target, bytes.NewReader(body))
	if err != nil {
		return s3Answer{err: err}
	}
	now := time.Now().UTC().Format("20060102T150405Z")
	headers = append(headers, "host:"+r.Host, "x-amz-content-sha256:UNSIGNED-PAYLOAD", "x-amz-date:"+now)
	slices.Sort(headers)
	var names []string
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ":")
		names = append(names, name)
		r.Header.Set(name, value)
	}
	signed, scope := strings.Join(names, ";"), now[:8]+"/us-east-1/s3/aws4_request"
	digest := sha256.Sum256(fmt.Appendf(nil, "%s\n%s\n%s\n%s\n\n%s\nUNSIGNED-PAYLOAD",
		method, r.URL.Path, r.URL.RawQuery, strings.Join(headers, "\n"), signed))
	signature := []byte("AWS4" + s3Secret)
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, digest)
	for _, text := range append(strings.Split(scope, "/"), toSign) { // the scope derives the key
		mac := hmac.New(sha256.New, signature)
		mac.Write([]byte(text))
		signature = mac.Sum(nil)
	}
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x",
		s3Access, scope, signed, signature))
	resp, err := l.web.Do(r)
	if err != nil {
		return s3Answer{err: err}
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if resp.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, r.URL, resp.Status, got)
	}
	return s3Answer{got, resp.Header.Get("ETag"), err}
}
