package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
)

func TestWhichSidesOffsetsCount(t *testing.T) {
	const kafka, daemon, unknown = kafkaAuthority, daemonAuthority, unknownAuthority
	claims := [...]image.Claim{image.ClaimUnstated, image.ClaimFull, image.ClaimCommits, image.ClaimNone}
	for phase, byClaim := range map[home.Phase][len(claims)]authority{
		home.None:       {daemon, daemon, daemon, kafka},
		home.OnKafka:    {kafka, kafka, kafka, kafka},
		home.TakingOver: {kafka, kafka, kafka, kafka},
		home.Guarded:    {unknown, unknown, unknown, kafka},
		home.Returning:  {unknown, unknown, unknown, kafka},
		home.Unguarded:  {daemon, daemon, daemon, kafka},
	} {
		for i, claim := range claims {
			require.Equal(t, byClaim[i], authorityOf(phase, false, claim), "%s, claim %d", phase, claim)
			require.Equal(t, daemon, authorityOf(phase, true, claim), "%s, claim %d, with the guard member", phase, claim)
		}
	}
}

func TestOnlyTheDaemonsAuthorityDeletesAtKafka(t *testing.T) {
	for a, want := range map[authority]struct{ now, later bool }{daemonAuthority: {true, true}, unknownAuthority: {false, true}, kafkaAuthority: {}} {
		own, onKafka := mirroredAt5(image.ClaimFull, nil), &Group{Exists: true, Offsets: at("t", 5)}
		own.Link.Deleted = true
		s := planUnder(a, own, nil, onKafka, unguarded)
		require.Equal(t, want.now, s.removeGroup, a)
		if a == unknownAuthority {
			s.before = s.after
		}
		carryOver(own, nil, s.before)
		own.Link = s.before
		require.Equal(t, want.later, planUnder(daemonAuthority, own, nil, onKafka, unguarded).removeGroup, a)
	}
}

func TestNothingIsWrittenToAGroupWhoseHomeIsKafka(t *testing.T) {
	own := mirroredAt5(image.ClaimFull, at("t", 7))
	onKafka := &Group{Exists: true, Offsets: at("t", 5)}
	require.Equal(t, at("t", 7), planUnder(daemonAuthority, own, at("t", 7), onKafka, unguarded).commit)
	require.Nil(t, planUnder(kafkaAuthority, own, at("t", 7), onKafka, unguarded).commit)
}
