package raftstore

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/golden"
)

// checksums has one for each file below a directory.
func checksums(t *testing.T, dir string) map[string]uint32 {
	t.Helper()
	sums := map[string]uint32{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		f, err := os.Open(filepath.Join(dir, name))
		require.NoError(t, err)
		defer f.Close()
		sum := crc32.New(castagnoli)
		_, err = io.Copy(sum, f)
		sums[name] = sum.Sum32()
		return err
	}))
	return sums
}

// convertOnly does what a start does before it starts Raft, which would append to the log.
func convertOnly(cfg Config) error {
	cfg.Logger = zap.NewNop()
	d, err := openDirectory(&cfg)
	if err != nil {
		return err
	}
	defer d.close()
	f, damage, err := openFiles(&cfg, d.id.LogStore, &poison{})
	if err != nil {
		return err
	}
	defer f.close()
	if _, err := f.boot(&cfg, discard{}, damage); err != nil {
		return err
	}
	return f.convert(&cfg, d)
}

// requireConverted opens a directory, and returns its state. Its only log must then be in segments, and begin with want.
func requireConverted(t *testing.T, cfg Config, want []*raft.Log) map[string][]byte {
	t.Helper()
	s, m := openAndClose(t, cfg)
	require.Equal(t, storeSegments, s.Identity().LogStore)
	require.Equal(t, 2, s.Identity().Format)
	require.Equal(t, []string{"segments", "snapshots", "stable.db", "state.db"}, namesIn(t, shardDir(cfg.Dir, 0)))
	got := logOf(t, cfg.Dir)
	requireSameEntries(t, want, got[:min(len(got), len(want))])
	return m.state()
}

func namesIn(t *testing.T, dir string) (names []string) {
	found, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, e := range found {
		names = append(names, e.Name())
	}
	return names
}

// grow appends entries of these sizes that change no state, and returns the whole log.
func (f *filled) grow(t *testing.T, sizes ...int) []*raft.Log {
	all := logOf(t, f.cfg.Dir)
	have := len(all)
	for _, size := range sizes {
		last := all[len(all)-1]
		all = append(all, &raft.Log{Index: last.Index + 1, Term: last.Term, Type: raft.LogNoop, Data: slices.Repeat([]byte{byte(last.Index) | 1}, size)})
	}
	log, err := f.cfg.openSegments(f.path(""))
	require.NoError(t, err)
	require.NoError(t, log.StoreLogs(all[have:]))
	require.NoError(t, log.Close())
	return all
}

// killAt starts a process that kills itself at the nth crash point of any name. It reports false if the store opens before.
func killAt(t *testing.T, cfg Config, n int) (killed bool) {
	t.Helper()
	c := startChild(t, childSpec{Config: cfg, Point: anyPoint, Hit: int64(n), OnlyOpen: true})
	c.read(unlimited)
	if c.cmd.Wait() == nil {
		return false
	}
	require.Equal(t, syscall.SIGKILL, c.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal(), c.stderr.String())
	return true
}

// Every directory that a release has written opens whole, also after kills at random points of its first starts.
func TestGoldenDirectoriesSurviveKills(t *testing.T) {
	t.Parallel()
	archives, err := filepath.Glob("../testdata/directories/*.zip")
	require.NoError(t, err)
	for _, release := range []string{"v0.1.0", "v0.2.0", "v0.3.0", "v0.4.0", "v0.5.0"} {
		require.Contains(t, strings.Join(archives, " "), release)
	}
	for i, archive := range archives {
		t.Run(filepath.Base(archive), func(t *testing.T) {
			t.Parallel()
			cfg := testConfig(t, golden.Unpack(t, archive))
			want := logOf(t, cfg.Dir)
			require.NotEmpty(t, want)
			_, undisturbed := openAndClose(t, testConfig(t, golden.Unpack(t, archive)))
			random := rand.New(rand.NewPCG(*killSeed, uint64(i)))
			for range 3 {
				killAt(t, cfg, 1+random.IntN(12))
			}
			require.Equal(t, undisturbed.state(), requireConverted(t, cfg, want))
		})
	}
}

// A copy of the directory at a step is what a kill there leaves. The test is not parallel, because it sets crashHook.
func TestConversionSurvivesAKillAtEveryStep(t *testing.T) {
	oldStores(t, func(t *testing.T, store string) {
		f := fill(t)
		require.NoError(t, os.Remove(f.path("state.db"))) // it is large, and the snapshot will do
		want := f.grow(t, 300<<10, 300<<10)
		age(t, f.cfg.Dir, store)
		old := checksums(t, f.path(""))
		var killed []string
		crashHook = func(point string) {
			if point == "shard-created" || point == "bolt-created" {
				return
			}
			dir := t.TempDir()
			killed = append(killed, dir)
			require.NoError(t, os.RemoveAll(f.path("state.db")))
			require.NoError(t, os.CopyFS(dir, os.DirFS(f.cfg.Dir)))
		}
		err := convertOnly(f.cfg)
		crashHook = nil
		require.NoError(t, err)
		named := map[string]int{}
		for _, dir := range killed {
			id, err := readIdentity(dir)
			require.NoError(t, err)
			named[id.LogStore]++
			if id.LogStore == store {
				require.Subset(t, checksums(t, shardDir(dir, 0)), old, "v0.5.0 finds its files as it has left them")
			}
			require.Equal(t, f.want, requireConverted(t, testConfig(t, dir), want))
		}
		require.Greater(t, named[store], 10)
		require.Greater(t, named[storeSegments], 1)
	})
}

// The kills come from outside, so they also fall within writes and removals.
func TestConversionSurvivesKillsAtRandomMoments(t *testing.T) {
	t.Parallel()
	oldStores(t, func(t *testing.T, store string) {
		f := fill(t)
		want := f.grow(t, slices.Repeat([]int{20_000}, 800)...)
		age(t, f.cfg.Dir, store)
		random := rand.New(rand.NewPCG(*killSeed, 1))
		// Each kill tends to come later than the one before, until one comes after the switch. So they hit on a disk of any speed.
		kills := 0
		for wait := time.Millisecond; exists(f.path(logNames[store])); wait += wait / 2 {
			c := startChild(t, childSpec{Config: f.cfg, OnlyOpen: true})
			require.True(t, c.out.Scan(), c.stderr.String())
			time.Sleep(wait/2 + time.Duration(random.Int64N(int64(wait))))
			c.kill(t)
			_ = c.cmd.Wait()
			require.Empty(t, c.stderr.String())
			kills++
		}
		t.Logf("%d kills", kills)
		require.Equal(t, f.want, requireConverted(t, f.cfg, want))
	})
}

// The command convert-log of v0.5.0 could be killed on its way from any store to any other. The leftover here is a whole log, but stale.
func TestConversionAfterAnUnfinishedCommand(t *testing.T) {
	t.Parallel()
	for _, own := range []string{storeSegments, storeBolt, storeWAL} {
		t.Run(own, func(t *testing.T) {
			f := fill(t)
			want := logOf(t, f.cfg.Dir)
			stale := want[:len(want)-3]
			if own != storeSegments {
				age(t, f.cfg.Dir, own)
				log, err := f.cfg.openSegments(f.path(""))
				require.NoError(t, err)
				require.NoError(t, cmp.Or(log.StoreLogs(stale), log.Close(), os.Mkdir(f.path("segments.new"), 0o750)))
			}
			for _, other := range []string{storeBolt, storeWAL} {
				if other != own {
					writeOldLog(t, f.path(""), other, stale)
				}
			}
			if own != storeBolt {
				require.NoError(t, os.WriteFile(f.path("log.db.new"), nil, 0o640))
			}
			require.Equal(t, f.want, requireConverted(t, f.cfg, want))
		})
	}
}

func TestConversionChangesNothingBesideDamage(t *testing.T) {
	t.Parallel()
	oldStores(t, func(t *testing.T, store string) {
		for name, harm := range map[string]func(f *filled, all []*raft.Log){
			"an entry that a start would not read": func(f *filled, all []*raft.Log) {
				writeOldLog(t, f.path(""), store, all)
				path := f.path("log.db")
				if store == storeWAL {
					path = f.path(filepath.Join("wal", fmt.Sprintf(walName, all[0].Index, 0)))
				}
				change(t, path, func(b []byte) []byte { return flip(b, strings.Index(string(b), string(all[0].Data))) })
			},
			"a log that ends before the state": func(f *filled, all []*raft.Log) {
				writeOldLog(t, f.path(""), store, all[:f.copied-all[0].Index])
			},
			"no log": func(*filled, []*raft.Log) {},
		} {
			f := fill(t)
			harm(f, logOf(t, f.cfg.Dir))
			id, err := readIdentity(f.cfg.Dir)
			require.NoError(t, err)
			require.NoError(t, (&directory{path: f.cfg.Dir, id: id}).change(func(id *Identity) { id.LogStore, id.Format = store, 1 }))
			before := checksums(t, f.cfg.Dir)
			_, err = Open(f.cfg, newModel())
			require.ErrorIs(t, err, ErrDamaged, name)
			require.Equal(t, before, checksums(t, f.cfg.Dir), "%s: the leftover is the only sound log", name)
		}
	})
}

// The daemon's own user could not read the files that root would create.
func TestRootDoesNotConvertTheLogOfAnotherUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give a directory to another user")
	}
	f := fill(t)
	age(t, f.cfg.Dir, storeBolt)
	require.NoError(t, os.Chown(filepath.Join(f.cfg.Dir, metaFile), 65534, 65534))
	before := checksums(t, f.cfg.Dir)
	require.ErrorContains(t, convertOnly(f.cfg), "belong to user 65534")
	require.Equal(t, before, checksums(t, f.cfg.Dir))
}

// fullLog fails its nth append as a full disk does.
type fullLog struct {
	closableLog
	n int
}

func (l *fullLog) StoreLogs(entries []*raft.Log) error {
	if l.n--; l.n == 0 {
		return unix.ENOSPC
	}
	return l.closableLog.StoreLogs(entries)
}

func TestConversionGivesItsSpaceBack(t *testing.T) {
	t.Parallel()
	oldStores(t, func(t *testing.T, store string) {
		f := fill(t)
		want := f.grow(t, 300<<10, 300<<10, 300<<10)
		age(t, f.cfg.Dir, store)
		before := checksums(t, f.cfg.Dir)
		refused := func(cfg Config) {
			_, err := Open(cfg, newModel())
			require.ErrorIs(t, err, ErrNoRoom)
			require.ErrorContains(t, err, "converting the log from "+store+" to segments needs 38 MiB, and ")
			require.Equal(t, before, checksums(t, f.cfg.Dir))
		}
		for n := 1; n <= 3; n++ {
			cfg := f.cfg
			cfg.wrapLog = func(l closableLog) closableLog { return &fullLog{l, n} }
			refused(cfg)
		}
		draft := filepath.Join(f.cfg.Dir, metaFile+".new")
		require.NoError(t, os.Symlink("/dev/full", draft))
		refused(f.cfg)
		require.NoError(t, os.Remove(draft))
		require.Equal(t, f.want, requireConverted(t, f.cfg, want))
	})
}

// The room that the error names is enough, also for entries that fill segments badly.
func TestConversionOnAFullDisk(t *testing.T) {
	t.Parallel()
	oldStores(t, func(t *testing.T, store string) {
		f := fill(t)
		want := f.grow(t, slices.Repeat([]int{4<<20 + 1}, 8)...)
		age(t, f.cfg.Dir, store)
		cfg := testConfig(t, t.TempDir())
		mountSmall(t, cfg.Dir, 1<<30)
		require.NoError(t, os.CopyFS(cfg.Dir, os.DirFS(f.cfg.Dir)))
		var st unix.Statfs_t
		require.NoError(t, unix.Statfs(cfg.Dir, &st))
		used := int64(st.Blocks-st.Bfree) * int64(st.Bsize) //nolint:unconvert // the type depends on the system
		before := checksums(t, cfg.Dir)

		resize(t, cfg.Dir, used)
		_, err := Open(cfg, newModel())
		require.ErrorIs(t, err, ErrNoRoom)
		require.Equal(t, before, checksums(t, cfg.Dir))
		says := regexp.MustCompile(`to segments needs (\d+) MiB, and 0 MiB are free`).FindStringSubmatch(err.Error())
		require.NotNil(t, says, err)
		need, err := strconv.ParseInt(says[1], 10, 64)
		require.NoError(t, err)

		resize(t, cfg.Dir, used+need<<20)
		require.True(t, killAt(t, cfg, 200))
		require.DirExists(t, logPath(shardDir(cfg.Dir, 0), storeSegments), "the unfinished copy takes a part of the room")
		require.Equal(t, f.want, requireConverted(t, cfg, want))
	})
}

func TestToolsLeaveAnOldLogAsItIs(t *testing.T) {
	t.Parallel()
	oldStores(t, func(t *testing.T, store string) {
		f := fill(t)
		want := logOf(t, f.cfg.Dir)
		age(t, f.cfg.Dir, store)
		before := checksums(t, f.cfg.Dir)
		r, err := OpenReader(f.cfg.Dir)
		require.NoError(t, err)
		next := f.copied + 1
		require.NoError(t, r.Entries(func(e LogEntry) error {
			require.Equal(t, next, e.Index)
			next++
			return nil
		}))
		require.Equal(t, f.last+1, next)
		require.NoError(t, r.Close())
		found, err := Recover(Recovery{Dir: f.cfg.Dir})
		require.NoError(t, err)
		require.Equal(t, f.last, found.Index)
		_, err = Recover(Recovery{Dir: f.cfg.Dir, Apply: true})
		require.ErrorIs(t, err, ErrRefused)
		require.Equal(t, before, checksums(t, f.cfg.Dir))

		_, err = Recover(Recovery{Dir: f.cfg.Dir, Apply: true, Voters: []Peer{{1, "a:1"}}})
		require.NoError(t, err)
		require.Equal(t, raft.LogConfiguration, logOf(t, f.cfg.Dir)[len(want)].Type)
		require.Equal(t, f.want, requireConverted(t, f.cfg, want))
	})
}

// A crash between the installation of a snapshot and the removal of the log leaves a log that ends before the snapshot.
func TestConversionDropsALogThatASnapshotHasReplaced(t *testing.T) {
	t.Parallel()
	oldStores(t, func(t *testing.T, store string) {
		f := fill(t)
		require.NoError(t, os.Remove(f.path("state.db")))
		log, err := f.cfg.openSegments(f.path(""))
		require.NoError(t, err)
		require.NoError(t, cmp.Or(log.DeleteRange(f.snapshot, f.last), log.Close()))
		age(t, f.cfg.Dir, store)
		require.ErrorIs(t, convertOnly(f.cfg), ErrDamaged, "a single voter installs no snapshots")
		_, err = Recover(Recovery{Dir: f.cfg.Dir})
		require.NoError(t, err)
		require.NotEmpty(t, logOf(t, f.cfg.Dir), "a dry run")
		f.cfg.cluster = true
		require.NoError(t, convertOnly(f.cfg))
		require.Empty(t, logOf(t, f.cfg.Dir))
	})
}

func TestClusterIsConvertedNodeByNode(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		for i, store := range []string{storeBolt, storeWAL} {
			n := c.nodes[i]
			c.do("before " + store + "=1")
			c.converge()
			c.stop(n)
			c.do("without " + store + "=1")
			age(t, n.cfg.Dir, store)
			c.start(n)
			require.Contains(t, c.converge(), "without "+store)
			require.Equal(t, storeSegments, n.s.Identity().LogStore)
		}
	})
}
