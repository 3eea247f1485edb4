package rollout

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/assert"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// takeoverLimit is the promised time from the exit of the last pod on Kafka until the daemon is the home.
const takeoverLimit = 30 * time.Second

// applications returns each library with each protocol, with static members and with transactions.
func applications() (apps []application) {
	for i, library := range libraries {
		apps = append(apps,
			application{library: library, protocol: protocols[(i+2)%len(protocols)], static: true},
			application{library: library, protocol: eager, transactional: true})
	}
	for _, library := range libraries {
		for _, protocol := range protocols {
			apps = append(apps, application{library: library, protocol: protocol})
		}
	}
	return apps
}

func TestRollingDeploys(t *testing.T) {
	var rows []row
	for _, app := range applications() {
		rows = append(rows, row{story: "tour", app: app, play: tour})
		quick := slices.Contains([]string{"java-consumer", "librdkafka-cooperative", "franz-eager"}, app.String())
		if testing.Short() {
			rows = append(rows, row{story: "return", app: app, play: thereAndBack, quick: quick}, row{story: "control", app: app, play: stayOnKafka})
		}
	}
	runRows(t, threeOfEach, rows)
}

// stayOnKafka shows that the rules hold for a deploy without the daemon.
func stayOnKafka(d *deployment) {
	d.begin(kafka)
	d.roll(kafka)
	d.awaitHome(kafka)
}

func thereAndBack(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	d.roll(kafka)
	d.awaitHome(kafka)
}

func tour(d *deployment) {
	d.begin(kafka)
	d.rollToDaemon()
	d.split()
	d.rollBackFromLanes()
	d.rollToDaemon()
}

func (d *deployment) rollToDaemon() {
	d.T.Helper()
	d.roll(daemon)
	d.awaitTakeover()
}

func (d *deployment) awaitTakeover() {
	d.T.Helper()
	d.awaitHome(daemon)
	took := time.Since(d.lastExit).Round(100 * time.Millisecond)
	d.figures = append(d.figures, fmt.Sprint("takeover within ", took))
	assert.LessOrEqual(d.T, took, takeoverLimit, "the takeover is late")
	d.awaitWork()
}

func (d *deployment) startRollback() {
	if d.app.static {
		d.stop(d.pods.Running[0])
	}
	d.pods.Start(kafka)
}

var repeatsReported = regexp.MustCompile(`returns to Kafka; processed records .* come again`)

// excuseReported allows the repeats of lanes in a return since a time, if a daemon has reported them.
func (d *deployment) excuseReported(since int64) {
	if slices.ContainsFunc(d.DaemonEvents(d.group), func(e testbed.Event) bool { return e.At > since && repeatsReported.MatchString(e.Text) }) {
		d.unmerged = append(d.unmerged, oracle.Span{From: since, To: testbed.Now()})
	}
}

// rollBackFromLanes starts the first pod on Kafka while the partitions are split, and then scales in.
func (d *deployment) rollBackFromLanes() {
	d.startRollback()
	d.awaitHome(kafka)
	for len(d.pods.Running) > replicas {
		d.awaitStableOnKafka()
		d.awaitAssigned()
		d.awaitProgress()
		d.stop(d.pods.Running[0])
	}
	d.awaitWork()
	d.replace(kafka)
}
