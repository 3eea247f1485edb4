package replicated

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/raftstore"
)

// word is a value with a number, in bytes "name number text".
type word struct {
	number int
	text   string
}

func kindOf(name string, key byte) Kind[word] {
	return Kind[word]{
		Name: name, Key: []byte{key},
		Is: func(b []byte) bool { return strings.HasPrefix(string(b), name+" ") },
		Append: func(dst []byte, w *word) []byte {
			return append(dst, name+" "+strconv.Itoa(w.number)+" "+w.text...)
		},
		Decode: func(b []byte) (*word, error) {
			f := strings.Split(string(b), " ")
			if len(f) != 3 {
				return nil, errors.New("three words are needed")
			}
			n, err := strconv.Atoi(f[1])
			return &word{n, f[2]}, err
		},
		Follows: func(next, before *word) bool { return next.number == before.number+1 },
	}
}

// owner is what stands behind the values, with what reached it.
type owner struct {
	index   uint64
	batches []raftstore.Batch
	failed  []raftstore.Ref
	loaded  map[string]string
	changes []raftstore.Change
	terms   []uint64
}

func (o *owner) Apply(b raftstore.Batch)                      { o.batches = append(o.batches, b) }
func (o *owner) Failed(refs []raftstore.Ref, _ error, _ bool) { o.failed = append(o.failed, refs...) }
func (o *owner) Collect() (uint64, []raftstore.Change)        { return o.index, o.changes }
func (o *owner) Lead(term uint64)                             { o.terms = append(o.terms, term) }
func (o *owner) Resign(uint64)                                {}
func (o *owner) Load(_ uint64, next func() ([]byte, []byte, bool, error)) error {
	o.loaded = map[string]string{}
	for {
		k, v, ok, err := next()
		if err != nil || !ok {
			return err
		}
		o.loaded[string(k)] = string(v)
	}
}

// two values stand before an owner.
type two struct {
	owner
	a, b *Value[word]
	h    raftstore.Handler
	seen []string // what was published
}

func newTwo() *two {
	t := &two{}
	publish := func(before, now *word) { t.seen = append(t.seen, before.text+">"+now.text) }
	fatal := func(err error) { t.seen = append(t.seen, err.Error()) }
	t.a, t.b = New(kindOf("a", 3), publish, fatal), New(kindOf("b", 4), publish, fatal)
	t.h = t.a.Handler(t.b.Handler(&t.owner))
	return t
}

func bytesOf(texts ...string) (out [][]byte) {
	for _, t := range texts {
		out = append(out, []byte(t))
	}
	return out
}

func load(h raftstore.Handler, values ...raftstore.Change) error {
	return h.Load(9, func() ([]byte, []byte, bool, error) {
		if len(values) == 0 {
			return nil, nil, false, nil
		}
		c := values[0]
		values = values[1:]
		return c.Key, c.Value, true, nil
	})
}

// Records and values of each kind reach its value alone, and the others the owner.
func TestWhatIsWhose(t *testing.T) {
	x := newTwo()
	ofA, ofB := x.a.mark()|1, x.b.mark()|1
	x.h.Apply(raftstore.Batch{Index: 5, Commands: bytesOf("g"), Refs: []raftstore.Ref{7}})
	x.h.Apply(raftstore.Batch{Index: 6, Commands: bytesOf("g", "b 1 x", "a 1 y", "h"), Refs: []raftstore.Ref{7, ofB, ofA, 8}})
	x.h.Apply(raftstore.Batch{Index: 7, Commands: bytesOf("a 1 late", "b 2 z")})
	require.Equal(t, []raftstore.Batch{
		{Index: 5, Commands: bytesOf("g"), Refs: []raftstore.Ref{7}},
		{Index: 6, Commands: bytesOf("g", "h"), Refs: []raftstore.Ref{7, 8}},
		{Index: 7},
	}, x.batches)
	require.Equal(t, word{1, "y"}, *x.a.Now())
	require.Equal(t, word{2, "z"}, *x.b.Now())
	require.Equal(t, []string{">y", ">x", "x>z"}, x.seen)

	x.h.Failed([]raftstore.Ref{ofA, 3, ofB}, raftstore.ErrTimeout, true)
	x.h.Failed([]raftstore.Ref{ofA}, raftstore.ErrTimeout, true)
	require.Equal(t, []raftstore.Ref{3}, x.failed)

	require.Panics(t, func() { x.h.Apply(raftstore.Batch{Index: 8, Commands: bytesOf("g", "a broken")}) })
	require.Equal(t, "entry 8, command 1: three words are needed", x.seen[3])
}

// What also concerns the owner of the groups reaches it in its place, once, and only if it has changed the value.
func TestRecordsOfBoth(t *testing.T) {
	x := newTwo()
	x.a.kind.PassOn = func(record []byte) bool { return strings.HasSuffix(string(record), " both") }
	ofA := x.a.mark() | 1
	x.h.Apply(raftstore.Batch{Index: 5, Commands: bytesOf("g", "a 1 both", "a 1 both", "a 2 own", "h"), Refs: []raftstore.Ref{7, ofA, ofA, ofA, 8}})
	x.h.Apply(raftstore.Batch{Index: 6, Commands: bytesOf("a 3 both")})
	require.Equal(t, []raftstore.Batch{
		{Index: 5, Commands: bytesOf("g", "a 1 both", "h"), Refs: []raftstore.Ref{7, 0, 8}},
		{Index: 6, Commands: bytesOf("a 3 both")},
	}, x.batches)
}

// The copy has the values as of the entry that the owner stands at, whatever has come since.
func TestCopyIsOfOneTime(t *testing.T) {
	x := newTwo()
	x.changes = []raftstore.Change{{Key: []byte("k"), Value: []byte("v")}}
	x.h.Apply(raftstore.Batch{Index: 1, Commands: bytesOf("a 1 one")})
	x.h.Apply(raftstore.Batch{Index: 2, Commands: bytesOf("a 2 two", "b 1 one")})
	x.h.Apply(raftstore.Batch{Index: 3, Commands: bytesOf("a 3 three")})
	x.index = 2
	_, changes := x.h.Collect()
	require.Equal(t, []raftstore.Change{{Key: []byte("k"), Value: []byte("v")}, {Key: []byte{4}, Value: []byte("b 1 one")}, {Key: []byte{3}, Value: []byte("a 2 two")}}, changes)

	y := newTwo()
	require.NoError(t, load(y.h, changes...))
	require.Equal(t, map[string]string{"k": "v"}, y.loaded)
	require.Equal(t, "two", y.a.Now().text)
	require.Equal(t, "one", y.b.Now().text)
	y.h.Apply(raftstore.Batch{Index: 3, Commands: bytesOf("a 3 three")})
	require.Equal(t, "three", y.a.Now().text)

	x.changes, x.index = nil, 3
	_, changes = x.h.Collect()
	require.Equal(t, []raftstore.Change{{Key: []byte{3}, Value: []byte("a 3 three")}}, changes)
	_, changes = x.h.Collect()
	require.Empty(t, changes)

	require.ErrorContains(t, load(x.h, raftstore.Change{Key: []byte{3}, Value: []byte("a")}), "the value of a: three words are needed")
	require.Equal(t, "three", x.a.Now().text, "the old one stays")
	require.NoError(t, load(x.h))
	require.Empty(t, x.a.Now().text)
}

// log holds proposals until they are committed.
type log struct{ held []raftstore.Batch }

func (l *log) Propose(ref raftstore.Ref, cmd []byte) error {
	l.held = append(l.held, raftstore.Batch{Index: uint64(len(l.held) + 1), Commands: [][]byte{slices.Clone(cmd)}, Refs: []raftstore.Ref{ref}})
	return nil
}

func TestChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, l := newTwo(), &log{}
		x.a.Start(l)
		add := func(ctx context.Context, text string) error {
			return x.a.Change(ctx, func(now *word) (*word, error) {
				if now.text == text {
					return now, nil
				}
				return &word{now.number + 1, text}, nil
			})
		}
		require.ErrorIs(t, add(t.Context(), "one"), raftstore.ErrNotLeader)
		x.h.Lead(1)
		require.Equal(t, []uint64{1}, x.terms)

		// The outcome of the first is not known in time. It is committed after all, and what was decided without it is decided anew.
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, add(ctx, "one"), context.DeadlineExceeded)
		done := make(chan error, 1)
		go func() { done <- add(t.Context(), "two") }()
		synctest.Wait()
		require.Len(t, l.held, 2)
		x.h.Apply(l.held[0])
		x.h.Apply(l.held[1])
		synctest.Wait()
		require.Len(t, l.held, 3)
		x.h.Apply(l.held[2])
		require.NoError(t, <-done)
		require.Equal(t, word{2, "two"}, *x.a.Now())
		require.NoError(t, add(t.Context(), "two"), "nothing is to be written")
		require.Len(t, l.held, 3)

		go func() { done <- add(t.Context(), "three") }()
		synctest.Wait()
		x.h.Failed(l.held[3].Refs, raftstore.ErrTimeout, false)
		require.ErrorIs(t, <-done, raftstore.ErrTimeout)
		x.h.Resign(2)
		require.ErrorIs(t, add(t.Context(), "three"), raftstore.ErrNotLeader)
	})
}
