package daemon

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"
)

// metadataFile is the metadata cache. With it, a daemon that starts while Kafka is unreachable can serve the groups.
const metadataFile = "brokers.json"

// maxMetadataFile is the largest size that is loaded; a cluster of a thousand brokers and a hundred thousand topics stays below it.
const maxMetadataFile = 256 << 20

// loadMetadata loads the metadata cache of the previous run. An unusable file only prevents a start without Kafka, so it is a warning.
func (p *process) loadMetadata() {
	path := filepath.Join(p.cfg.DataDir, metadataFile)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	var data []byte
	switch {
	case err != nil:
	case info.Size() > maxMetadataFile:
		err = fmt.Errorf("the file is too large: %d bytes", info.Size())
	default:
		data, err = os.ReadFile(path)
	}
	if err == nil {
		err = p.directory.Restore(data)
	}
	if err != nil {
		p.log.Warn("cannot load the metadata cache", zap.String("file", path), zap.Error(err))
		return
	}
	p.log.Info("loaded the metadata cache", zap.Int("brokers", len(p.directory.Table().IDs())))
}

// saveCaches atomically replaces the files of the metadata cache and the ACL cache. last means that the data directory is about to be
// unlocked, so later calls do nothing.
func (p *process) saveCaches(last bool) {
	p.saveMu.Lock()
	defer p.saveMu.Unlock()
	if p.savedLast {
		return
	}
	p.savedLast = last
	p.saveCache(metadataFile, p.directory.Snapshot())
	p.saveCache(settingsFile, encodeSettings(p.directory.GroupSettings()))
	if server := p.server.Load(); server != nil {
		p.saveCache(aclFile, server.KnownRights())
	}
}

// saveFile is saveCache for a service's own file.
func (p *process) saveFile(name string, data []byte) {
	p.saveMu.Lock()
	defer p.saveMu.Unlock()
	if !p.savedLast {
		p.saveCache(name, data)
	}
}

// saveCache replaces a file if its contents have changed. The caller holds saveMu.
func (p *process) saveCache(name string, data []byte) {
	if data == nil || bytes.Equal(data, p.saved[name]) {
		return
	}
	if err := replaceFile(filepath.Join(p.cfg.DataDir, name), data); err != nil {
		p.log.Warn("cannot write the metadata cache", zap.String("file", name), zap.Error(err))
		return
	}
	p.saved[name] = data
}

// replaceFile writes a file atomically. The data directory is locked, so no other process uses the temporary name.
func replaceFile(path string, data []byte) error {
	tmp := path + ".tmp"
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	return os.Rename(tmp, path)
}
