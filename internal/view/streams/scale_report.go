package streams

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Report describes a scaling to the operator.
type Report struct {
	Application    string        `json:"application"`
	Protocol       string        `json:"protocol"`
	PreviousFactor int32         `json:"previous_factor"`
	Factor         int32         `json:"factor"`
	Inputs         []InputReport `json:"inputs"`
	Stores         []StoreReport `json:"stores"`
	// ExpectedPause is a rough estimate in milliseconds, with the restore. Pause is this run's time from the phase Draining to Open.
	ExpectedPause int64    `json:"expected_pause_ms"`
	Pause         int64    `json:"pause_ms"`
	Irreversible  []string `json:"irreversible"`
	Warnings      []string `json:"warnings"`
}

// InputReport is a source topic or a repartition topic.
type InputReport struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Tasks      int32  `json:"tasks"`
}

// StoreReport is a store with a changelog.
type StoreReport struct {
	Name      string `json:"name"`
	Changelog string `json:"changelog"`
	Verdict   string `json:"verdict"` // a [Kind], "empty" or "refused"
	Declared  bool   `json:"declared"`
	Refusal   string `json:"refusal,omitempty"`
	// Records and Bytes are those of the changelog, uncompressed; 0 for a run that began after the cutover.
	Records int64 `json:"records"`
	Bytes   int64 `json:"bytes"`
	Tasks   int32 `json:"tasks"`
	// Copied and Tombstones count the records that this run has written.
	Copied     int64 `json:"copied"`
	Tombstones int64 `json:"tombstones"`
}

// The parts of a pause, on a small machine.
const (
	rebalanceTime = 3 * time.Second
	tombstoneTime = 4 * time.Microsecond // to write and to restore
	restoreTime   = 4 * time.Microsecond // of an entry
	readTime      = 10 * time.Nanosecond // of a byte
)

// Report describes the plan, and after [Scaling.Run] its result.
func (s *Scaling) Report() Report {
	r := Report{
		Application: s.name, Protocol: "classic", PreviousFactor: s.move.factor(), Factor: s.request.Factor, Pause: s.pause.Milliseconds(),
		Inputs: reportInputs(s.wanted, s.request.Factor), Stores: []StoreReport{}, Irreversible: []string{}, Warnings: []string{},
	}
	if s.move.topology != nil {
		r.Protocol = "streams"
	}
	if r.Factor == r.PreviousFactor {
		return r
	}
	pause := rebalanceTime
	for _, t := range s.stores() {
		evidence := cmp.Or(t.evidence, &examination{})
		store := StoreReport{
			Name: t.stem, Changelog: t.Name, Verdict: cmp.Or(string(t.Kind), "empty"), Declared: s.move.Stores[t.stem] != "",
			Records: evidence.records, Bytes: evidence.bytes, Tasks: t.size, Copied: t.Records, Tombstones: t.Tombstones,
		}
		if t.Refusal != nil {
			store.Verdict, store.Refusal = "refused", t.Refusal.Error()
		}
		r.Stores = append(r.Stores, store)
		moving := time.Duration(store.Records - store.Records*int64(r.PreviousFactor)/int64(r.Factor))
		pause += moving*tombstoneTime + time.Duration(store.Bytes)*readTime
		if !s.warmsUp() {
			pause += moving*restoreTime + time.Duration(store.Bytes)*readTime
		}
	}
	r.ExpectedPause = pause.Milliseconds()
	r.Irreversible = append(r.Irreversible, "The factor cannot be lowered. The application needs the daemon until streams export or views move --streams takes it back.")
	if len(r.Stores) > 0 {
		r.Irreversible = append(r.Irreversible,
			"The changelogs grow, even if the scaling is abandoned, and Kafka cannot shrink them.",
			"Entries that move are deleted from their old partitions, also for other readers. A false declaration damages the only copy.")
	}
	r.Warnings = s.warnings()
	return r
}

func reportInputs(record *scale.App, factor int32) (inputs []InputReport) {
	for _, in := range record.Inputs {
		inputs = append(inputs, InputReport{in.Topic, in.Partitions, in.Tasks(factor)})
	}
	return inputs
}

func (s *Scaling) warnings() []string {
	warnings := []string{"The command cannot see stores without a changelog, nor processors that read the entries of other keys. Both give wrong results after a scaling."}
	if slices.ContainsFunc(s.wanted.Inputs, func(in scale.Input) bool { return in.Partitions*s.move.factor() == 1 }) {
		warnings = append(warnings, "Each task has its own stream time: windows close later, and after a repartition topic a short grace period can drop records.")
	}
	if len(s.stores()) > 0 {
		warnings = append(warnings, "The changelogs keep tombstones for ten years (delete.retention.ms). Wipe each state directory that has not run since the scaling before you lower that.")
	}
	for _, t := range s.stores() {
		if t.raisesRetention() || t.settings.retention > t.Retention {
			warnings = append(warnings, fmt.Sprintf("%s gets a longer retention.ms for the restore. Set %d again when the application has caught up.", t.Name, t.Retention))
		}
	}
	return warnings
}
