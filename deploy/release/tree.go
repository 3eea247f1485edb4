package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"maps"
	"os"
	"path"
	"slices"
	"time"
)

// Modes are never taken from the checkout, where they depend on the umask.
const (
	regular    = 0o644
	executable = 0o755
)

type file struct {
	data []byte
	mode int64
}

// tree holds files by their relative, slash-separated paths.
type tree map[string]file

// read adds the file at source as name.
func (t tree) read(name, source string, mode int64) error {
	data, err := os.ReadFile(source)
	t[name] = file{data, mode}
	return err
}

// withDirectories adds an entry for each directory, which dpkg needs. The plain archive has none, because tar would apply their owner
// and mode to directories that exist, such as /usr/local/bin.
func (t tree) withDirectories() tree {
	all := maps.Clone(t)
	all[""] = file{mode: executable} // the top directory
	for name := range t {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			all[dir+"/"] = file{mode: executable}
		}
	}
	return all
}

// archive returns a .tar.gz with the entries below top: sorted, owned by root, all of one date. A final slash marks a directory.
func (t tree) archive(top string, date time.Time) ([]byte, error) {
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	for _, name := range slices.Sorted(maps.Keys(t)) {
		f := t[name]
		// dpkg does not read the PAX format.
		header := &tar.Header{Name: top + "/" + name, Mode: f.mode, Size: int64(len(f.data)), ModTime: date, Uname: "root", Gname: "root", Format: tar.FormatGNU}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return compress(buf.Bytes(), gzip.DefaultCompression), nil
}

// compress takes one of gzip's named levels, and so cannot fail.
func compress(data []byte, level int) []byte {
	var buf bytes.Buffer
	w, _ := gzip.NewWriterLevel(&buf, level)
	_, _ = w.Write(data)
	_ = w.Close()
	return buf.Bytes()
}
