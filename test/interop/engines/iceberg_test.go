package engines

import (
	"testing"

	"github.com/coordinatord/coordinatord/test/numbered"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The row has a Connect worker with the sink. The driver reads the table, so a record counts only once a snapshot has it.
var iceberg = engine{"iceberg", startIceberg, []scenario{{"lanes", icebergOnLanes}}}

func startIceberg(t *testing.T) *program {
	p := driverOf("Iceberg")(t)
	p.command = javaCommand(t, "iceberg", connectWorker)
	return p
}

// The task that holds the group's lowest real partition commits the table. On lanes none would, so the group must stay whole.
func icebergOnLanes(r *row) {
	group := "connect-" + r.job
	r.onLanes(group)
	r.CreateTopic("control-iceberg", testbed.Topic{})
	// On a quiet topic a task reads the control topic only once in this interval, by default 1 min.
	s := r.startWorker(map[string]string{"offset.flush.interval.ms": "5000"})
	s.create(map[string]string{
		"connector.class":                    "org.apache.iceberg.connect.IcebergSinkConnector",
		"transforms.origin.offset.field":     "offset",
		"iceberg.catalog.type":               "hadoop",
		"iceberg.catalog.warehouse":          r.dir,
		"iceberg.tables":                     "db.records",
		"iceberg.tables.auto-create-enabled": "true",
		"iceberg.control.commit.interval-ms": "5000", // by default 5 min
	})
	r.watch(func() error {
		_, err := r.wait(r.send("read"))
		return err
	})
	stop := r.flow()
	r.awaitProgress()
	for _, tasks := range []int{4, 1} {
		s.scale(tasks)
		r.awaitWithheld(group, tasks, "-coord")
		written := r.ledger.Tally().Records / keys
		r.awaitDelivery("the table gets new records", func(d numbered.Delivery) bool { return d.Number > written })
		r.awaitProgress()
	}
	stop()
	r.awaitAll()
	r.awaitNoLag(group)
	r.assertNeverSplit()
	r.judge(exactlyOnce, 1)
}
