package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each of these episodes needs a coincidence that a short run does not meet.
func TestRareEpisodesOfLanes(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a new leader takes a repeated commit for a rewind":   14103010035660836314,
		"a late commit follows the grant to a dead member":    11122511383853131882,
		"several eager members never fetch a lane":            3287360536535657552,
		"a static member leaves between two trials":           10876315875180928805,
		"lanes end for members that commit their last record": 10237180400531992748,
		"a split and its merge fall between two lookups":      17091603266761308115,
		"an election follows a rise of the partition count":   1758521900062439833,
		"a hung static member misses a classic rebalance":     2490073071995517926,
		"a member is isolated just before a split is allowed": 10947542486240312910,
		"lanes are enabled again just after a merge":          11950082468641944157,
		"a member has begun in a topic that is now recreated": 16493394908951976567,
		"a transaction commits only former lanes":             7831843896242766881,
		"a lane moves in the record of a truncation":          13656899044689792303,
		"latest begins a lane without a commit":               10339616153268538931,
		"the challenged member gets none of the lanes":        2988194806534054915,
		"a worker's grant overtakes a challenge":              16689487960139897354,
		"a new leader finds the hold of a former challenge":   8346100818921284029,
		"the chosen offset is committed after the challenge":  5340201999838139698,
		"a finding of commit metadata outlasts its watch":     15742091366295885698,
		"the clock is set back during a command's pause":      3243135306844707589,
		"a paused group that has had lanes is restored":       17393929028521364589,
		"a paused group that has had workers is restored":     13643588161099383910,
		"a group that has failed its challenge is resumed":    18098049628917343095,
		"the daemons forget the connection of a dead member":  13551967701743738112,
		"a release for a challenge is reported as failed":     6550380506022368850,
		"a removed member commits a lane in a transaction":    1879927530703943056,
		"a new leader finds workers beside a straggler":       4802426627905750261,
		"a new leader drops the commit of a kept position":    2034631373981712626,
		"a partition leaves and returns within one SyncGroup": 3838814828280203091,
		"an old timer fires while a pause is in flight":       11933401749868193547,
		"a transaction has the only commit of a rewind":       2682514001356798093,
		"a map has the chosen offset after an election":       9885491408192352962,
		"a key is skipped while a classic group rebalances":   2116637154608091776,
		"a member dies just after lanes are switched off":     13064092703355826458,
		"a former owner's transaction follows an election":    3108372172772754883,
		"a split follows a change of the order at once":       11707474830239412650,
		"a map has a lane from before a merge":                13185080886714168924,
		"a pause follows a quick replay":                      7260585779127858596,
		"a transaction stages a lane twice":                   16223765979246071117,
		"another client gets a partition under an old hold":   2045391121495322592,
		"a new leader finds the hold of a dropped challenge":  6578154555885823508,
		"a member resumes after a secured position":           4563012488876671226,
		"uneven lanes are taken back from a member":           7350601135232490166,
		"a burst is taken for a member's progress":            10744380203791852064,
		"a member that resumes after its commit begins at 0":  2181561058323877219,
		"a removed member commits after a chosen offset":      6132092304837416937,
	} {
		t.Run(name, func(t *testing.T) {
			_, failure := Play(WalkLanes(seed))
			require.Nil(t, failure)
		})
	}
}
