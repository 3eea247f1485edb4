package raftstore

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"
)

// formatVersion is the layout of the data directory. Format 1 has its log in an old store.
const formatVersion = 2

const (
	metaFile = "meta"
	lockFile = "lock"
	raftDir  = "raft"
)

// Errors of Open and OpenReader, each wrapped into one sentence for the operator.
var (
	ErrInUse           = errors.New("raftstore: the data directory is in use")
	ErrOtherNode       = errors.New("raftstore: the data directory belongs to another node")
	ErrOtherCluster    = errors.New("raftstore: the data directory belongs to another Kafka cluster")
	ErrNewerFormat     = errors.New("raftstore: the data directory was written by a newer version")
	ErrOtherVoters     = errors.New("raftstore: the data directory was set up for other voters")
	ErrDamaged         = errors.New("raftstore: the data directory is damaged")
	ErrNoDataDirectory = errors.New("raftstore: there is no data directory")
)

// Identity is the metadata of a data directory, kept as JSON in the file "meta".
type Identity struct {
	Format    int    `json:"format"`               // 1, or 2 with the log store "segments"
	NodeID    uint64 `json:"node_id"`              // at least 1
	ClusterID string `json:"cluster_id,omitempty"` // Kafka's cluster.id; empty until it is known
	LogStore  string `json:"log_store"`            // "segments"; "bbolt" or "wal" until the first start of this release
	LogMade   bool   `json:"log_made,omitempty"`   // the log has been created, so a missing log means damage

	// Incarnation is a random id of this directory. It reveals a voter that lost its directory and came back.
	Incarnation string `json:"incarnation,omitempty"`
	// Founders are the incarnations of the initial voters, by node id, when this directory became one of them.
	Founders map[uint64]string `json:"founders,omitempty"`
	// Voteless is set if this node may have lost acknowledged entries, or never was a member. It neither votes nor stands for election
	// until a configuration lists it as a learner.
	Voteless bool `json:"voteless,omitempty"`
}

// directory is a locked data directory.
type directory struct {
	path string
	lock *os.File
	id   Identity
}

// openDirectory locks the directory, creating it if it does not exist, and compares its identity with the configuration.
func openDirectory(cfg *Config) (*directory, error) {
	if err := mkdirSynced(cfg.Dir); err != nil {
		return nil, fmt.Errorf("raftstore: cannot create the data directory %s: %w", cfg.Dir, err)
	}
	crashpoint("directory-created")
	d := &directory{path: cfg.Dir}
	var err error
	d.lock, err = lockDirectory(cfg.Dir, unix.LOCK_EX)
	if err != nil {
		return nil, err
	}
	err = d.identify(cfg)
	if err == nil && !d.unconverted(cfg.Shard) { // a conversion first frees what it can, and knows how much more it needs
		err = checkFreeSpace(cfg.Dir, "a start", minFreeBytes)
	}
	if err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *directory) identify(cfg *Config) error {
	id, err := readIdentity(d.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if _, err := os.Stat(filepath.Join(d.path, raftDir)); err == nil {
			return fmt.Errorf("%w: %s holds a Raft log but its file %q is missing", ErrDamaged, d.path, metaFile)
		}
		if err := d.markNew(cfg); err != nil {
			return fmt.Errorf("raftstore: cannot write to %s: %w", d.path, err)
		}
		d.id = Identity{Format: formatVersion, NodeID: cfg.NodeID, ClusterID: cfg.ClusterID, LogStore: storeSegments, Incarnation: rand.Text()}
		return d.write()
	case err != nil:
		return err
	}
	d.id = id
	if id.NodeID != cfg.NodeID {
		return fmt.Errorf("%w: %s is of node %d, and this is node %d", ErrOtherNode, d.path, id.NodeID, cfg.NodeID)
	}
	if err := d.checkMark(cfg.Shard); err != nil {
		return err
	}
	if id.Incarnation == "" { // from before there were clusters
		if err := d.change(func(id *Identity) { id.Incarnation = rand.Text() }); err != nil {
			return err
		}
	}
	if cfg.ClusterID == "" {
		return nil
	}
	return d.setClusterID(cfg.ClusterID)
}

// setClusterID records Kafka's cluster.id where none is recorded yet, and refuses another one.
func (d *directory) setClusterID(cluster string) error {
	switch d.id.ClusterID {
	case cluster:
		return nil
	case "":
		return d.change(func(id *Identity) { id.ClusterID = cluster })
	}
	return fmt.Errorf("%w: %s is of Kafka cluster %q, and the brokers are of %q", ErrOtherCluster, d.path, d.id.ClusterID, cluster)
}

// change records a change of the identity, or leaves it as it was.
func (d *directory) change(f func(id *Identity)) error {
	old := d.id
	f(&d.id)
	if err := d.write(); err != nil {
		d.id = old
		return err
	}
	return nil
}

// markLog records that the log has been created. Directories of older releases get this mark at their next start.
func (d *directory) markLog() error {
	if d.id.LogMade {
		return nil
	}
	return d.change(func(id *Identity) { id.LogMade = true })
}

// checkMark refuses a marked directory whose log is missing. Starting with an empty log would lose acknowledged entries, and without the
// file of term and vote this node could vote twice.
func (d *directory) checkMark(shard uint32) error {
	if !d.id.LogMade {
		return nil
	}
	for _, name := range []string{logNames[d.id.LogStore], "stable.db"} {
		path := filepath.Join(shardDir(d.path, shard), name)
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %s has been in use, but %s is missing; put it back, or begin with another directory", ErrDamaged, d.path, path)
		} else if err != nil {
			return fmt.Errorf("raftstore: cannot access %s: %w", path, err)
		}
	}
	return nil
}

// write replaces the file "meta" in one step that survives a crash.
func (d *directory) write() error {
	b, err := json.Marshal(d.id)
	if err != nil {
		return err
	}
	path := filepath.Join(d.path, metaFile)
	if err := writeSynced(path+".new", append(b, '\n')); err != nil {
		return fmt.Errorf("raftstore: cannot write %s: %w", path, err)
	}
	crashpoint("meta-written")
	if err := os.Rename(path+".new", path); err != nil {
		return fmt.Errorf("raftstore: cannot replace %s: %w", path, err)
	}
	crashpoint("meta-renamed")
	return syncDir(d.path)
}

func (d *directory) close() {
	_ = unlock(d.lock) // nothing is buffered in the file
}

// unlock closes a file of lockDirectory. Closing alone would leave the lock with a child process that is just being started.
func unlock(f *os.File) error {
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	return f.Close()
}

// shardDir names the directory of one shard.
func shardDir(dir string, shard uint32) string {
	return filepath.Join(dir, raftDir, strconv.FormatUint(uint64(shard), 10))
}

// maxIdentity bounds the file "meta", which holds two short strings.
const maxIdentity = 64 << 10

// requireIdentity is readIdentity for tools, which create no directory.
func requireIdentity(dir string) (Identity, error) {
	id, err := readIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s has no file %q", ErrNoDataDirectory, dir, metaFile)
	}
	return id, err
}

// checkOwner refuses any user but the daemon's, such as root: the daemon could not write that user's new files.
func checkOwner(dir string) error {
	var st unix.Stat_t
	if err := unix.Stat(filepath.Join(dir, metaFile), &st); err == nil && int(st.Uid) != os.Geteuid() {
		return fmt.Errorf("raftstore: the files in %s belong to user %d; run the command as that user", dir, st.Uid)
	}
	return nil
}

func readIdentity(dir string) (Identity, error) {
	path := filepath.Join(dir, metaFile)
	f, err := os.Open(path)
	if err != nil {
		return Identity{}, fmt.Errorf("raftstore: cannot read %s: %w", path, err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxIdentity+1))
	if err != nil {
		return Identity{}, fmt.Errorf("raftstore: cannot read %s: %w", path, err)
	}
	var id Identity
	dec := json.NewDecoder(bytes.NewReader(b))
	if err := dec.Decode(&id); err != nil || len(b) > maxIdentity {
		return Identity{}, fmt.Errorf("%w: %s has invalid contents", ErrDamaged, path)
	}
	if id.Format > formatVersion {
		return Identity{}, fmt.Errorf("%w: %s has format %d, and this program knows up to %d", ErrNewerFormat, dir, id.Format, formatVersion)
	}
	if id.Format < 1 || id.NodeID == 0 || logNames[id.LogStore] == "" {
		return Identity{}, fmt.Errorf("%w: %s has invalid contents", ErrDamaged, path)
	}
	return id, nil
}

// lockDirectory takes the lock for as long as the returned file is open; how is LOCK_EX or LOCK_SH.
func lockDirectory(dir string, how int) (*os.File, error) {
	path := filepath.Join(dir, lockFile)
	flags := os.O_RDWR | os.O_CREATE
	if how == unix.LOCK_SH {
		flags = os.O_RDONLY
	}
	f, err := os.OpenFile(path, flags, 0o640)
	if err != nil {
		return nil, fmt.Errorf("raftstore: cannot open %s: %w", path, err)
	}
	if err := unix.Flock(int(f.Fd()), how|unix.LOCK_NB); err != nil {
		_ = f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: another process holds %s", ErrInUse, path)
		}
		return nil, fmt.Errorf("raftstore: cannot lock %s: %w", path, err)
	}
	return f, nil
}

func writeSynced(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// mkdirSynced creates the directory and those above it, each durable in its parent before anything is put into it.
func mkdirSynced(path string) error {
	st, err := os.Stat(path)
	if err == nil {
		if !st.IsDir() {
			return errors.New("the path is not a directory")
		}
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := mkdirSynced(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(path, 0o750); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return syncDir(parent)
}
