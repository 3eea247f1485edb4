package image

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func (h *hostile) txn() Txn {
	return Txn{
		TransactionalID: h.id(), ProducerID: h.offset(), ProducerEpoch: edge[int16](h, 0, 1, math.MinInt16, math.MaxInt16),
		EpochGrows: h.some(1) == 0, Partition: h.partition(), Floor: h.offset(), Start: h.offset(),
	}
}

// stage mostly takes sender and leases from the image, since one refusal refuses the whole record.
func (h *hostile) stage(m *State, group string) Record {
	r, im := &TxnStage{Txn: h.txn()}, m.groups[group]
	c := &r.Commit
	switch {
	case h.some(3) == 0:
		*c = *h.commit(group).(*RangeCommit)
	case im.IsRange():
		i := h.some(len(im.Members) - 1)
		mb := im.Ranges.MemberAt(i)
		*c = RangeCommit{Group: group, Precondition: Precondition{MemberID: im.Members[i].MemberID, Generation: mb.Generation}, MaxSteps: h.some(8)}
		for _, p := range im.Ranges.Partitions {
			for held, owner := range p.Owners.All() {
				if !mb.Has(owner.Worker) {
					continue
				}
				part := RangePartition{Partition: p.Partition, Position: h.place(), End: math.MaxInt64}
				if !mb.Plain {
					part.Form, part.Entries = CommitFine, []keyrange.CommitRange{{Range: held, Lease: owner.Lease, Position: h.place()}}
				}
				c.Topics = append(c.Topics, RangeTopic{Name: p.Topic, ID: p.ID, Partitions: []RangePartition{part}})
			}
		}
	default:
		*c = RangeCommit{Group: group, Precondition: Precondition{Simple: true}, Topics: []RangeTopic{{
			Name: h.topic(), ID: h.topicID(), Partitions: []RangePartition{{Partition: h.partition(), Position: h.place()}},
		}}}
	}
	return r
}

func (h *hostile) end(staged []Txn) Record {
	r := &TxnEnd{}
	for _, txn := range append(staged, h.txn()) {
		if h.some(2) > 0 {
			r.Decisions = append(r.Decisions, Decision{txn, edge(h, TxnCommitted, TxnCommitted, TxnAborted, TxnUnknown)})
		}
	}
	return r
}

func (h *hostile) staged(m *State) []Staged {
	var list []Staged
	for range h.some(2) {
		s := Staged{Txn: h.txn(), Time: h.offset()}
		for range h.some(2) {
			p := StagedPartition{Topic: h.topic(), Overtaken: h.some(5) == 0}
			p.ID = m.PresentID(p.Topic, h.topicID())
			p.OffsetPartition = OffsetPartition{Partition: h.partition(), LeaderEpoch: h.place().LeaderEpoch, Offset: h.offset(), Metadata: h.id()}
			for range h.some(2) {
				p.Ranges = append(p.Ranges, StagedRange{h.slots(), h.place()})
			}
			s.Partitions = append(s.Partitions, p)
		}
		list = append(list, s)
	}
	return list
}

func TestTxnRecordsRoundTrip(t *testing.T) {
	known := samples()
	for seed := range uint64(300) {
		h := &hostile{randomBytes(seed, 400)}
		for _, rec := range []Record{
			&TxnStage{Txn: h.txn(), Commit: *known["range_commit_one"].(*RangeCommit)},
			h.end([]Txn{h.txn(), h.txn()}),
			&GroupImage{Staged: h.staged(New(nil))},
		} {
			got, err := DecodeRecord(AppendRecord(nil, rec))
			require.NoError(t, err, "seed %d", seed)
			require.Equal(t, rec, got, "seed %d", seed)
		}
	}
}

func TestCheckFindsAWrongStagingList(t *testing.T) {
	for name, spoil := range map[string]func(*State){
		"missing":        func(st *State) { st.staging = nil },
		"twice":          func(st *State) { st.staging = append(st.staging, st.staging[0]) },
		"deleted group":  func(st *State) { st.staging = append(st.staging, &Group{}) },
		"nothing staged": func(st *State) { st.staging[0].Staged = nil },
		"empty entry":    func(st *State) { st.staging[0].Staged[0].Partitions = nil },
	} {
		st := New(nil)
		st.Apply(samples()["staged_image"])
		require.NoError(t, st.Check())
		spoil(st)
		require.ErrorContains(t, st.Check(), "I16", name)
	}
}
