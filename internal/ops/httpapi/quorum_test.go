package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuorumSaysWhatTheNextFailureCosts(t *testing.T) {
	up, down, wiped := Node{Voter: true}, Node{Voter: true, Down: true}, Node{Voter: true, Voteless: true}
	for name, tc := range map[string]struct {
		nodes []Node
		want  string
	}{
		"single":               {[]Node{up}, "^There is only one voter"},
		"two":                  {[]Node{up, up}, "^One more failure stops.*2 of 2, and a majority is 2"},
		"three":                {[]Node{up, up, up}, "^The cluster goes on if one voter fails.*3 of 3"},
		"one of three is down": {[]Node{up, down, up}, "^One more failure stops.*2 of 3, and a majority is 2"},
		"one has no vote":      {[]Node{up, wiped, up}, "^One more failure stops.*2 of 3"},
		"two are down":         {[]Node{up, down, down}, "^This daemon reaches no majority.*1 of 3"},
		"a learner is down":    {[]Node{up, up, up, {Down: true}}, "^The cluster goes on if one voter fails.*3 of 3"},
		"only a learner is up": {[]Node{down, {}}, "^This daemon reaches no majority.*0 of 1"},
		"five":                 {[]Node{up, up, up, up, up}, "^The cluster goes on if 2 voters fail.*a majority is 3"},
		"one of five is down":  {[]Node{up, up, up, up, down}, "^The cluster goes on if one voter fails.*4 of 5"},
	} {
		require.Regexp(t, tc.want, QuorumOf(tc.nodes).Outlook, name)
	}
}
