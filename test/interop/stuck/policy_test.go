package stuck

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const twoRetries = "--retry-after=2s,5s"

// In these rows the group has a policy for bad records, and no operator ends a park.
func TestPolicy(t *testing.T) {
	runRows(t, []row{
		{story: "policy", play: skippedByPolicy, app: app(java, member.Deserialize, 1, 1)},
		{story: "policy", play: skippedByPolicy, app: app("java-consumer", member.Retry, 1, 1)},
		{story: "policy", play: skippedByPolicy, app: app(spring, member.Retry, 1, 1)},
		{story: "policy", play: skippedByPolicy, app: app(librdkafka, member.Retry, 2, 1)},
		{story: "policy", play: skippedByPolicy, app: app("librdkafka-consumer", member.Hang, 1, 1)},
		{story: "policy", play: skippedByPolicy, app: app(franz, member.Crash, 2, 3)},
		{story: "policy", play: skippedByPolicy, app: app("franz-consumer", member.Leave, 1, 1)},
		{story: "policy", play: skippedByPolicy, app: app(kafkajs, member.Crash, 1, 1)},
		{story: "policy-probe", play: probedAndSkipped, app: app(franz, member.Leave, 1, 1)},
		{story: "policy-mended", play: mendedInTime, app: app(franz, member.Crash, 1, 1)},
		{story: "policy-leader-killed", play: policyUnderKills, app: app(franz, member.Leave, 1, 1), prepare: ownDaemons},
		{story: "input-policy-acls", play: policyPermissions, app: cheap, prepare: secured},
	})
}

// parkNamed parks a bad record that has a good one of its key on either side, before a consumer gets any of them.
func (d *deployment) parkNamed() *entry {
	d.T.Helper()
	d.rest()
	d.scale(0)
	d.awaitMembers()
	bad := d.write(d.good(badKey), d.bad(badKey), d.good(badKey))[1]
	d.must(d.byOffset("park", bad.Partition, bad.Offset)...)
	d.scale(d.app.members)
	d.startFeed()
	return bad
}

func (d *deployment) setPolicy(flags ...string) {
	d.T.Helper()
	d.must(append([]string{"lanes", "enable", d.group, probing}, flags...)...)
}

// awaitSkipped waits for the end of the park, and requires one copy of the record and no other.
func (d *deployment) awaitSkipped(bad *entry, topic string) {
	d.T.Helper()
	d.setFate(forbidden, bad)
	d.awaitWithin(3**patience, "the park ends", func(a *lab.Attempt) { require.Empty(a, d.parkedSlots(a)) })
	d.figure("skipped after %.0f s and %d failures", secondsSince(bad.sent), len(d.lines("failed", bad.sent)))
	skipped := testbed.Now()
	d.awaitFlow()
	copies := d.read(topic)
	require.Len(d.T, copies, 1)
	assert.Equal(d.T, bad.Value, copies[0].Value)
	assert.Empty(d.T, d.lines("failed", skipped))
}

func skippedByPolicy(d *deployment) {
	d.begin()
	topic := d.deadLetters()
	d.setPolicy(twoRetries, "--then-skip-to", topic)
	d.awaitSkipped(d.parkNamed(), topic)
}

func probedAndSkipped(d *deployment) {
	d.begin()
	topic := d.deadLetters()
	d.setPolicy(twoRetries, "--then-skip-to", topic)
	bad, _ := d.poison(d.bad(badKey), goodBefore)
	d.awaitWithin(3**patience, "the probe parks a key", func(a *lab.Attempt) { require.NotEmpty(a, d.parkedSlots(a)) })
	d.awaitSkipped(bad, topic)
}

// retryState returns what the policy reports of the only parked key.
func (d *deployment) retryState(t require.TestingT) (state string, failures int) {
	parked := d.describe(t).Parked
	require.Len(t, parked, 1)
	require.NotNil(t, parked[0].Retry)
	return parked[0].Retry.State, parked[0].Retry.Failures
}

func (d *deployment) awaitFailure() {
	d.T.Helper()
	d.await("a retry has failed", func(a *lab.Attempt) {
		_, failures := d.retryState(a)
		require.Equal(a, 1, failures)
	})
}

// mendedInTime has no dead-letter topic. The key stays parked after its last retry, until the schedule gets another.
func mendedInTime(d *deployment) {
	d.begin()
	d.setPolicy("--retry-after=2s")
	d.parkNamed()
	d.awaitFailure()
	d.mend()
	d.awaitFlow(badKey)
	state, _ := d.retryState(d.T)
	require.Equal(d.T, "exhausted", state)
	d.setPolicy(twoRetries)
	d.awaitFlow()
	d.requireParked()
}

func policyUnderKills(d *deployment) {
	d.begin()
	topic := d.deadLetters()
	d.setPolicy("--retry-after=2s,30s", "--then-skip-to", topic)
	bad := d.parkNamed()
	d.awaitFailure()
	d.killLeader()
	d.await("the new leader has the count", func(a *lab.Attempt) { d.retryState(a) })
	_, failures := d.retryState(d.T)
	require.Positive(d.T, failures)
	d.awaitSkipped(bad, topic)
}

// policyPermissions requires that nobody has the daemon copy what they could not copy themselves.
func policyPermissions(d *deployment) {
	d.begin()
	topic := d.deadLetters()
	enable := []string{"lanes", "enable", d.group, probing, twoRetries, "--then-skip-to", topic}
	d.refusedOn(d.As(operator), "the user needs the operation WRITE", enable...)
	d.refused("the daemon copies with its own login.*WRITE", enable...)
	created, err := d.Admin().CreateACLs(d.T.Context(), kadm.NewACLs().Allow("User:"+reader, "User:"+blind, "User:"+operator).Topics(topic).
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite))
	require.NoError(d.T, err)
	require.NoError(d.T, created[0].Err)
	d.await("READ is checked", func(a *lab.Attempt) {
		_, err := d.runOn(d.As(blind), enable...)
		require.ErrorContains(a, err, "the user needs the operation READ on the topic "+d.Topic)
	})
	require.Empty(d.T, d.describe(d.T).Lanes.SkipTo)
	d.await("the policy is set", func(a *lab.Attempt) {
		_, err := d.runOn(d.As(operator), enable...)
		require.NoError(a, err)
	})
	d.awaitSkipped(d.parkNamed(), topic)
}
