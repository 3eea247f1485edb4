package krframe

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// The fields of the vectors in testdata/krframe, as JSON has them.
type (
	jsonRange struct {
		Lo, Hi uint32
		Lease  keyrange.Lease
	}
	jsonStep struct {
		Lo          uint32
		Offset      int64
		LeaderEpoch int32 `json:"leader_epoch"`
	}
	jsonSubscription struct {
		Applied     uint64
		Reset       keyrange.Reset
		ResetMillis int64 `json:"reset_millis"`
		Workers     []keyrange.DeclaredWorker
		Held        []struct {
			Topic      string
			Partitions []struct {
				Partition int32
				Ranges    []jsonRange
			}
		}
	}
	jsonAssignment struct {
		Epoch     uint64
		Isolation int
		MaxSteps  uint16 `json:"max_steps"`
		Workers   []struct{ ID string }
		Topics    []struct {
			Topic      string
			Partitions []struct {
				Partition int32
				Ranges    []struct {
					jsonRange
					Worker   uint16
					Draining bool
					Until    int64
					Steps    []jsonStep
				}
			}
		}
	}
	jsonCommit struct {
		Ranges []struct {
			jsonRange
			Release, Reset bool
			Offset         int64
			LeaderEpoch    int32 `json:"leader_epoch"`
		}
		Coarse *struct {
			Worker      string
			Applied     uint64
			Offset      int64
			LeaderEpoch int32 `json:"leader_epoch"`
		}
		Loads []struct {
			Slot     uint32
			PerMille uint16 `json:"per_mille"`
		}
	}
	jsonProgress struct {
		Steps   []jsonStep
		Workers []struct {
			ID       string
			MemberID string `json:"member_id"`
			Offset   int64
		}
		Ranges []struct {
			jsonRange
			Worker   uint16
			Draining bool
		}
	}
)

func (g jsonRange) span() keyrange.Range { return keyrange.Range{Lo: g.Lo, Hi: g.Hi} }

func steps(from []jsonStep) []keyrange.Step {
	to := []keyrange.Step{}
	for _, s := range from {
		to = append(to, keyrange.Step{Lo: s.Lo, Position: keyrange.Position{Offset: s.Offset, LeaderEpoch: s.LeaderEpoch}})
	}
	return to
}

// fields reads the JSON of a vector, in which nothing may be that the struct does not have.
func fields[T any](t *testing.T, raw json.RawMessage) *T {
	t.Helper()
	var f T
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.DisallowUnknownFields()
	require.NoError(t, dec.Decode(&f))
	return &f
}

func subscriptionOf(t *testing.T, raw json.RawMessage) *Subscription {
	t.Helper()
	j := fields[jsonSubscription](t, raw)
	f := &Subscription{Applied: j.Applied, Reset: j.Reset, ResetMillis: j.ResetMillis, Workers: j.Workers, Held: []HeldTopic{}}
	for _, jt := range j.Held {
		topic := HeldTopic{Topic: jt.Topic, Partitions: []HeldPartition{}}
		for _, jp := range jt.Partitions {
			p := HeldPartition{Partition: jp.Partition, Ranges: []HeldRange{}}
			for _, g := range jp.Ranges {
				p.Ranges = append(p.Ranges, HeldRange{Range: g.span(), Lease: g.Lease})
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		f.Held = append(f.Held, topic)
	}
	return f
}

func assignmentOf(t *testing.T, raw json.RawMessage) *Assignment {
	t.Helper()
	j := fields[jsonAssignment](t, raw)
	f := &Assignment{Epoch: j.Epoch, ReadCommitted: j.Isolation == 1, MaxSteps: j.MaxSteps, Workers: []string{}, Topics: []AssignedTopic{}}
	for _, w := range j.Workers {
		f.Workers = append(f.Workers, w.ID)
	}
	for _, jt := range j.Topics {
		topic := AssignedTopic{Topic: jt.Topic, Partitions: []AssignedPartition{}}
		for _, jp := range jt.Partitions {
			p := AssignedPartition{Partition: jp.Partition, Ranges: []AssignedRange{}}
			for _, g := range jp.Ranges {
				p.Ranges = append(p.Ranges, AssignedRange{
					Range: g.span(), Worker: g.Worker, Lease: g.Lease, Draining: g.Draining, Until: g.Until, Steps: steps(g.Steps),
				})
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		f.Topics = append(f.Topics, topic)
	}
	return f
}

func commitOf(t *testing.T, raw json.RawMessage) *Commit {
	t.Helper()
	j := fields[jsonCommit](t, raw)
	f := &Commit{}
	if j.Coarse != nil {
		f.Coarse = &CoarseCommit{
			Worker: j.Coarse.Worker, Applied: j.Coarse.Applied,
			Position: keyrange.Position{Offset: j.Coarse.Offset, LeaderEpoch: j.Coarse.LeaderEpoch},
		}
	} else {
		f.Ranges = []keyrange.CommitRange{}
	}
	for _, g := range j.Ranges {
		f.Ranges = append(f.Ranges, keyrange.CommitRange{
			Range: g.span(), Lease: g.Lease, Release: g.Release, Reset: g.Reset,
			Position: keyrange.Position{Offset: g.Offset, LeaderEpoch: g.LeaderEpoch},
		})
	}
	for _, l := range j.Loads {
		f.Loads = append(f.Loads, keyrange.SlotLoad{Slot: l.Slot, PerMille: l.PerMille})
	}
	return f
}

func resultOf(t *testing.T, raw json.RawMessage) *CommitResult {
	t.Helper()
	return fields[CommitResult](t, raw)
}

func requestOf(t *testing.T, raw json.RawMessage) *ProgressRequest {
	t.Helper()
	return fields[ProgressRequest](t, raw)
}

func progressOf(t *testing.T, raw json.RawMessage) *Progress {
	t.Helper()
	j := fields[jsonProgress](t, raw)
	f := &Progress{Steps: steps(j.Steps), Workers: []WorkerProgress{}, Ranges: []OwnedRange{}}
	for _, w := range j.Workers {
		f.Workers = append(f.Workers, WorkerProgress{ID: w.ID, MemberID: w.MemberID, Offset: w.Offset})
	}
	for _, g := range j.Ranges {
		f.Ranges = append(f.Ranges, OwnedRange{Range: g.span(), Worker: g.Worker, Lease: g.Lease, Draining: g.Draining})
	}
	return f
}

// vector is one entry of the files of testdata/krframe (its README.md).
type vector struct {
	Name      string
	Kind      Kind
	Fields    json.RawMessage
	Hex       string
	Valid     bool
	Canonical *bool
	Reason    string
	Text      string
	Frame     bool
}

const vectorDir = "../../testdata/krframe"

func vectors(t testing.TB, file string) []vector {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(vectorDir, file))
	require.NoError(t, err)
	var v []vector
	dec := json.NewDecoder(bytes.NewReader(raw))
	dec.DisallowUnknownFields()
	require.NoError(t, dec.Decode(&v))
	require.NotEmpty(t, v)
	return v
}

func (v vector) bytes(t testing.TB) []byte {
	t.Helper()
	b, err := hex.DecodeString(v.Hex)
	require.NoError(t, err)
	return b
}

// codec is one kind of frames, for tests that treat all kinds alike.
type codec struct {
	kind   Kind
	file   string
	of     func(t *testing.T, raw json.RawMessage) any
	parse  func(b []byte) (any, error)
	append func(dst []byte, f any) []byte
}

func newCodec[F any](kind Kind, file string, of func(*testing.T, json.RawMessage) *F, parse func([]byte) (*F, error), add func([]byte, *F) []byte) codec {
	return codec{
		kind:   kind,
		file:   file,
		of:     func(t *testing.T, raw json.RawMessage) any { return of(t, raw) },
		parse:  func(b []byte) (any, error) { return parse(b) },
		append: func(dst []byte, f any) []byte { return add(dst, f.(*F)) },
	}
}

var codecs = []codec{
	newCodec(KindSubscription, "subscription.json", subscriptionOf, ParseSubscription, AppendSubscription),
	newCodec(KindAssignment, "assignment.json", assignmentOf, ParseAssignment, AppendAssignment),
	newCodec(KindCommit, "commit.json", commitOf, ParseCommit, AppendCommit),
	newCodec(KindCommitResult, "commit_result.json", resultOf, ParseCommitResult, AppendCommitResult),
	newCodec(KindProgressRequest, "progress_request.json", requestOf, ParseProgressRequest, AppendProgressRequest),
	newCodec(KindProgress, "progress.json", progressOf, ParseProgress, AppendProgress),
	newCodec(KindFilter, "filter.json", fields[Filter], ParseFilter, AppendFilter),
}

func codecOf(kind Kind) codec { return codecs[kind-KindSubscription] }

func TestVectors(t *testing.T) {
	for _, c := range codecs {
		for _, v := range vectors(t, c.file) {
			t.Run(v.Name, func(t *testing.T) {
				require.True(t, v.Valid)
				require.Equal(t, c.kind, v.Kind)
				b, want := v.bytes(t), c.of(t, v.Fields)
				kind, err := KindOf(b)
				require.NoError(t, err)
				require.Equal(t, c.kind, kind)
				got, err := c.parse(b)
				require.NoError(t, err)
				require.Equal(t, want, got)
				written := c.append(nil, want)
				if v.Canonical != nil && !*v.Canonical {
					require.NotEqual(t, b, written, "it is canonical after all")
					again, err := c.parse(written)
					require.NoError(t, err)
					require.Equal(t, want, again)
					return
				}
				require.Equal(t, v.Hex, hex.EncodeToString(written))
				clear(b)
				require.Equal(t, want, got, "what is parsed shares memory with the frame")
			})
		}
	}
}

func TestInvalidVectors(t *testing.T) {
	for _, v := range vectors(t, "invalid.json") {
		t.Run(v.Name, func(t *testing.T) {
			got, err := codecOf(v.Kind).parse(v.bytes(t))
			require.ErrorIs(t, err, ErrFrame)
			require.EqualError(t, err, ErrFrame.Error()+": "+v.Reason)
			require.Nil(t, got)
		})
	}
}

func TestAnotherHashHasItsOwnError(t *testing.T) {
	b := AppendProgressRequest(nil, &ProgressRequest{})
	b[4] = 2
	_, err := ParseProgressRequest(b)
	require.ErrorIs(t, err, ErrHashID)
	_, err = KindOf(b)
	require.ErrorIs(t, err, ErrHashID)
	require.ErrorIs(t, err, ErrFrame)
	b[2] = 2
	_, err = KindOf(b)
	require.ErrorIs(t, err, ErrFrame)
	require.NotErrorIs(t, err, ErrHashID, "what a frame of another version says of its hash is not known")
}

func TestEveryCut(t *testing.T) {
	for _, v := range vectors(t, "cuts.json") {
		whole := v.bytes(t)
		c := codecOf(v.Kind)
		_, err := c.parse(whole)
		require.NoError(t, err)
		for n := range whole {
			// A cut frame in a longer buffer: a read beyond the end would find the rest.
			_, err := c.parse(whole[:n])
			require.ErrorIs(t, err, ErrFrame, "%d of %d bytes", n, len(whole))
		}
		_, err = c.parse(append(whole, 0))
		require.ErrorIs(t, err, ErrFrame)
	}
}

func TestMetadataVectors(t *testing.T) {
	for _, v := range vectors(t, "metadata.json") {
		t.Run(v.Name, func(t *testing.T) {
			got, isFrame, err := ParseMetadata(v.Text)
			require.Equal(t, v.Frame, isFrame)
			if !v.Valid {
				require.Nil(t, got)
				if v.Frame {
					require.ErrorIs(t, err, ErrFrame)
					require.EqualError(t, err, ErrFrame.Error()+": "+v.Reason)
				} else {
					require.NoError(t, err)
				}
				return
			}
			require.NoError(t, err)
			want := commitOf(t, v.Fields)
			require.Equal(t, want, got)
			require.Equal(t, v.Text, string(AppendMetadata(nil, want)))
		})
	}
}

func TestSlotVectors(t *testing.T) {
	raw, err := os.ReadFile(filepath.Join(vectorDir, "slots.json"))
	require.NoError(t, err)
	var v []struct {
		Key    *string `json:"key_hex"`
		Offset int64
		Hash   string
		Slot   string
	}
	require.NoError(t, json.Unmarshal(raw, &v))
	require.NotEmpty(t, v)
	for _, s := range v {
		var key []byte
		if s.Key != nil {
			key, err = hex.DecodeString(*s.Key)
			require.NoError(t, err)
		}
		require.Equal(t, s.Hash, hex8(keyrange.Hash(key, s.Offset)))
		require.Equal(t, s.Slot, hex8(uint64(keyrange.Slot(key, s.Offset)))[8:])
	}
}

func hex8(n uint64) string {
	b := make([]byte, 8)
	for i := range b {
		b[7-i] = byte(n >> (8 * i))
	}
	return hex.EncodeToString(b)
}
