package image

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func adoption(offset int64) *OffsetAdopt {
	return &OffsetAdopt{Group: "g", CommitTime: 5, Topics: []OffsetTopic{{Name: "t", ID: TopicID{1}, Partitions: []OffsetPartition{{Offset: offset, Metadata: "m"}}}}}
}

func TestAGroupAdoptsOnce(t *testing.T) {
	all := []PartitionSet{{Topic: "t", Partitions: []int32{0}}}
	for name, end := range map[string]Record{
		"deleted":         &GroupDelete{Group: "g"},
		"offsets deleted": &OffsetDelete{Group: "g", Topics: all},
		"expired":         &OffsetDelete{Group: "g", Topics: all, Expired: true, Before: 5, DropEmpty: true},
	} {
		t.Run(name, func(t *testing.T) {
			st := New(nil)
			require.False(t, st.Apply(adoption(7)).Stale)
			require.True(t, st.Apply(adoption(9)).Stale)
			require.Equal(t, 1, st.Apply(end).Removed)
			require.Equal(t, name != "expired", st.Link("g").Deleted)

			restored := New(nil)
			st.TakeDirty(func(_ Key, r Record) {
				if r != nil {
					restored.Apply(r)
				}
			})
			require.Equal(t, st.Hash(), restored.Hash())
			require.NotEqual(t, New(nil).Hash(), restored.Hash())
			require.True(t, restored.Apply(adoption(9)).Stale)
			require.Equal(t, name != "expired", restored.Apply(&Link{Group: "g", Sequence: 2}).Stale, "a link from before the deletion")
		})
	}
}

func TestChangedGroups(t *testing.T) {
	st := New(nil)
	st.Apply(adoption(7))
	names, since := st.Changed(0)
	require.Contains(t, names, "g")
	for _, r := range []Record{adoption(8).Commit(), adoption(9).Commit(), &GroupDelete{Group: "g"}} {
		names, _ = st.Changed(since)
		require.Empty(t, names)
		st.Apply(r)
		names, since = st.Changed(since)
		require.Equal(t, []string{"g"}, names)
	}
	st.Apply(&Link{Group: "g", Sequence: 3, Drop: true})
	names, _ = st.Changed(0)
	require.Empty(t, names)
}

func TestTheTermsOfEachClaimKeepTheirTime(t *testing.T) {
	for _, terms := range []LinkTerms{{Claim: ClaimNone, CopiedCommit: 5, RetainedSince: 3}, {Claim: ClaimFull, Confirmed: 5, RetainedSince: 3}} {
		decoded, rest := cutLinkTerms(appendLinkTerms(nil, terms))
		require.Equal(t, terms, decoded)
		require.Empty(t, rest)
	}
}
