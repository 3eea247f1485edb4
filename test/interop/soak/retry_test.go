package soak

import (
	"errors"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

const deadLetterTopic = "dead-letters"

// retryByPolicy leaves the parked key to a policy that may skip. No pod fails on a record, so a skip would show as a loss.
func (g *group) retryByPolicy() {
	g.endPark()
	if *control {
		return
	}
	g.await("the dead-letter topic exists", func(a *lab.Attempt) {
		if _, err := g.run.admin(kafka).CreateTopic(g.run.T.Context(), 1, -1, nil, deadLetterTopic); !errors.Is(err, kerr.TopicAlreadyExists) {
			require.NoError(a, err)
		}
	})
	g.command("lanes", "enable", g.name, "--retry-after=1s,2s,5s", "--then-skip-to="+deadLetterTopic)
	g.awaitAfterReplay("a retry has ended the park", func(a *lab.Attempt) { require.Empty(a, g.describe(a).Parked) })
	g.command("lanes", "enable", g.name, "--retry-after=", "--then-skip-to=") // later parks are to last
}
