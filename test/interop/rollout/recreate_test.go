package rollout

import (
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
)

// stopUneven stops all pods while the lanes are uneven, and gives the guard member the time to leave.
func (d *deployment) stopUneven() {
	d.fallBehind(250)
	d.stopFeed()
	d.stopSide(daemon)
	d.await("the group is empty", func(a *lab.Attempt) { require.Equal(a, "Empty", d.describe(a).State) })
	lab.Pause(d.T.Context(), 5*time.Second)
}

// recreateTransactions rolls back by a deploy that stops all pods before it starts one.
func recreateTransactions(d *deployment) {
	d.stopUneven()
	d.pods.Start(kafka)
	d.awaitReason(`a member has joined at Kafka.*commits in transactions.*--force`)
	d.pods.Start(daemon)
	d.awaitBurst()
	d.awaitHome(kafka)
	d.startFeed()
	d.awaitProgress()
}

// exportTransactions has an export release the guard member, but only by force. The group then goes on at the daemon.
func exportTransactions(d *deployment) {
	d.stopUneven()
	export := []string{"groups", "export", "--group", d.group, "--to", d.Kafka.Bootstrap(), "--execute"}
	out, err := d.Cmd(export...).CombinedOutput()
	require.Error(d.T, err)
	require.Regexp(d.T, `up to \d+ records.*--force`, string(out))
	require.Regexp(d.T, `commits in transactions.*--force`, d.describe(d.T).Reason)
	d.Command(d.T, append(export, "--force")...)
	groups, err := d.Admin().DescribeGroups(d.T.Context(), d.group)
	require.NoError(d.T, err)
	require.Empty(d.T, groups[d.group].Members)
	d.pods.Start(daemon)
	d.awaitBurst()
	d.startFeed()
	d.awaitProgress()
}
