package daemon

import (
	"io/fs"
	"path/filepath"

	"go.uber.org/zap"
)

// exposedData returns the first world-writable file or directory and the first world-readable file in the data directory; empty: there
// is none.
func exposedData(dir string) (writable, readable string) {
	const read, write, enter = 0o004, 0o002, 0o001
	if followed, err := filepath.EvalSymlinks(dir); err == nil {
		dir = followed
	}
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // The store reports missing and inaccessible files.
		}
		info, err := e.Info()
		switch {
		case err != nil || info.Mode()&fs.ModeSymlink != 0:
			return nil //nolint:nilerr // as above
		case e.IsDir() && info.Mode()&enter == 0:
			return fs.SkipDir
		}
		if writable == "" && info.Mode()&write != 0 {
			writable = path
		}
		if readable == "" && !e.IsDir() && info.Mode()&read != 0 {
			readable = path
		}
		return nil
	})
	return writable, readable
}

// warnData warns if other users can read the data directory.
func (p *process) warnData() {
	if _, readable := exposedData(p.cfg.DataDir); readable != "" {
		p.log.Warn("others can read the data directory, with the names of groups and topics: chmod -R o-r it", zap.String("first", readable))
	}
}
