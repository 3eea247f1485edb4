package mover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/parts"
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
	// Subtopologies are absent for a run that began after the cutover.
	Subtopologies []SubtopologyReport `json:"subtopologies,omitempty"`
	// ExpectedPause is a rough estimate in milliseconds, with the restore. Pause is this run's time from the phase Draining to Open.
	ExpectedPause int64    `json:"expected_pause_ms"`
	Pause         int64    `json:"pause_ms"`
	Irreversible  []string `json:"irreversible"`
	Warnings      []string `json:"warnings"`
	// AcceptsLate says that the daemons have stored a consent to windows behind a repartition topic.
	AcceptsLate bool `json:"accepts_late_records,omitempty"`
	// Release is absent unless a command with the present factor has checked one.
	Release *ReleaseReport `json:"release,omitempty"`
	// Backup is absent unless the scaling makes one.
	Backup *BackupReport `json:"backup,omitempty"`
	// Load is absent for an application without stores.
	Load *LoadReport `json:"load,omitempty"`
	// Refusals are all reasons against the scaling. MissingFlags end some of them, or with FlagsSuffice all.
	Refusals     []string `json:"refusals"`
	MissingFlags []string `json:"missing_flags"`
	FlagsSuffice bool     `json:"-"`
	// Reserved are those of the missing flags that accept a wrong result, or vouch for code. Only the operator may add them to a command.
	Reserved []string `json:"-"`
	// ProvenFlags declare the stores whose proof the application may purge before a later command.
	ProvenFlags []string `json:"-"`
}

// SubtopologyReport is a sub-topology. With the classic protocol it stands for all that cannot be told apart.
type SubtopologyReport struct {
	ID          string   `json:"id"` // several are separated by commas; "" if the application does not show any
	Inputs      []string `json:"inputs"`
	Stores      []string `json:"stores"`
	TasksBefore int32    `json:"tasks_before"`
	Tasks       int32    `json:"tasks"`
	Kept        bool     `json:"kept"`
	// ProposedKept says that the missing flags would keep it.
	ProposedKept bool `json:"proposed_kept,omitempty"`
}

// LoadReport counts the stores that active tasks open: each task has its own of each.
type LoadReport struct {
	Instances int `json:"instances"` // that run now
	Before    int `json:"stores_before"`
	After     int `json:"stores_after"`
	// PerInstance is After, spread evenly over the instances, or over one if none runs.
	PerInstance int `json:"stores_per_instance"`
}

// InputReport is a source topic or a repartition topic.
type InputReport struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Tasks      int32  `json:"tasks"`
	Kept       bool   `json:"kept,omitempty"`
}

// StoreReport is a store with a changelog.
type StoreReport struct {
	Name      string `json:"name"`
	Changelog string `json:"changelog"`
	Verdict   string `json:"verdict"` // a [Kind], "empty" or "refused"
	Declared  bool   `json:"declared"`
	Refusal   string `json:"refusal,omitempty"`
	// Records and Bytes are those of the changelog, uncompressed; 0 for a kept store, and for a run that began after the cutover.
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
	r.AcceptsLate = s.App != nil && s.App.AcceptsLate
	r.Refusals = []string{}
	for _, refusal := range s.refusals {
		r.Refusals = append(r.Refusals, refusal.Error())
	}
	proposed := s.propose()
	r.MissingFlags, r.FlagsSuffice = proposed.flags, proposed.suffice
	r.Reserved = proposed.reserved
	r.Subtopologies = s.reportParts(proposed)
	if s.move.topology != nil {
		r.Protocol = "streams"
	}
	if r.Factor == r.PreviousFactor {
		r.Release, r.Warnings = s.reportRelease(), s.releaseWarnings()
		return r
	}
	pause := rebalanceTime
	for _, t := range s.stores() {
		found := cmp.Or(t.evidence, &evidence.Examination{})
		store := StoreReport{
			Name: t.stem, Changelog: t.Name, Verdict: cmp.Or(string(t.Kind), "empty"), Declared: s.move.Stores[t.stem] != "",
			Records: found.Records, Bytes: found.Bytes, Tasks: t.size, Copied: t.Records, Tombstones: t.Tombstones,
		}
		if t.provenAs != "" && !slices.Contains(proposed.kept, s.layout.Of(t.Name)) {
			r.ProvenFlags = append(r.ProvenFlags, storeFlag(t, t.provenAs))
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
	r.Backup = s.reportBackup()
	r.Irreversible = append(r.Irreversible, "The application needs the daemon until you stop it and run streams undo, which cannot recall its output.")
	if len(r.Stores) > 0 {
		r.Load = s.load()
		r.Irreversible = append(r.Irreversible, "The changelogs grow, even if the scaling is abandoned. Entries that move are deleted from their old partitions, also for other readers.")
		if s.request.NoBackup {
			r.Irreversible = append(r.Irreversible, "Without a backup, a false declaration damages the only copy.")
		}
	}
	for i := range s.kept {
		if t := &s.kept[i]; !t.repartition {
			r.Stores = append(r.Stores, StoreReport{Name: t.stem, Changelog: t.Name, Verdict: string(Keep), Declared: s.move.Stores[t.stem] == Keep, Tasks: t.before()})
		}
	}
	r.Warnings = slices.Concat(s.warnings(), s.partWarnings(), s.endedKeeps(), s.keylessWarnings())
	return r
}

func (s *Scaling) reportParts(proposed proposal) (all []SubtopologyReport) {
	for _, p := range s.layout {
		r := SubtopologyReport{
			ID: strings.Join(p.IDs, ","), Inputs: p.Inputs, Stores: []string{}, TasksBefore: p.Tasks, Tasks: p.Tasks,
			Kept: p.Kept, ProposedKept: slices.Contains(proposed.kept, p),
		}
		if !p.Kept {
			r.Tasks *= s.request.Factor / s.move.factor()
		}
		for _, name := range p.Changelogs {
			r.Stores = append(r.Stores, strings.TrimSuffix(strings.TrimPrefix(name, s.name+"-"), changelog))
		}
		all = append(all, r)
	}
	return all
}

func (s *Scaling) partWarnings() []string {
	after := *s.wanted
	after.Factor = after.Target
	switch {
	case len(s.layout.Scaled()) == len(s.layout):
		return nil
	case s.move.topology == nil:
		return []string{"Later releases must leave the sizes of kept repartition topics fixed, and cannot join or merge kept with scaled inputs."}
	case parts.Underived(&after, s.move.topology, after.TasksOf) != "":
		return []string{"Kafka would derive other numbers of tasks, so the application must stay with group.protocol=streams, and its way back is streams undo."}
	}
	return nil
}

// endedKeeps warns of each part that is no longer kept. The command may be unable to see why it was.
func (s *Scaling) endedKeeps() (warnings []string) {
	for _, p := range s.layout.Scaled() {
		kept := slices.DeleteFunc(slices.Concat(p.Inputs, p.Changelogs), func(topic string) bool { return !s.move.Record.Keeps(topic) })
		if len(kept) > 0 {
			warnings = append(warnings, fmt.Sprintf("An earlier scaling has kept the tasks of %s. This one divides them, because a flag declares one of these topics.",
				strings.Join(kept, ", ")))
		}
	}
	return warnings
}

func (s *Scaling) load() *LoadReport {
	load := &LoadReport{Instances: s.instances}
	for _, t := range s.stores() {
		load.Before += int(t.before())
		load.After += int(t.size)
	}
	for _, c := range s.wanted.Changelogs {
		if c.Kept > 0 {
			load.Before += int(c.Tasks(s.wanted.Target))
			load.After += int(c.Tasks(s.wanted.Target))
		}
	}
	instances := max(s.instances, 1)
	load.PerInstance = (load.After + instances - 1) / instances
	return load
}

func reportInputs(record *scale.App, factor int32) (inputs []InputReport) {
	for _, in := range record.Inputs {
		inputs = append(inputs, InputReport{in.Topic, in.Partitions, in.Tasks(factor), in.Kept > 0})
	}
	return inputs
}

func (s *Scaling) warnings() []string {
	warnings := []string{
		"Each task has its own stream time, which only the records of its keys advance. Ticks that are sent to each partition no longer reach each task, " +
			"so windows of quiet tasks stay open, and their final results and punctuations wait.",
		"Records with different keys lose their order, even if the application gives them one key later.",
		"A later release that adds a join, or windows behind a repartition topic, waits until it is checked. " +
			"Before each deploy, repeat this command with the --topology of the new release.",
	}
	if slices.ContainsFunc(s.stores(), func(t *Topic) bool { return t.pinning != 0 }) {
		warnings = append(warnings, "The producers have another partitioner than the Java client's default, so the inputs "+
			"must not grow. A StreamPartitioner that imitates theirs, in queryMetadataForKey or in a later repartition(), no longer finds the task of a key.")
	} else if s.sawOtherPartitioner() {
		warnings = append(warnings, "The producers have another partitioner than the Java client's default. In a later release, a StreamPartitioner that imitates theirs "+
			"would silently miss the task of a key.")
	}
	warnings = slices.Concat(warnings, s.operatorWarnings(), s.sinkWarnings(), s.versionWarnings())
	if len(s.stores()) > 0 {
		warnings = append(warnings, s.tombstoneWarning())
	}
	for _, t := range s.stores() {
		if t.raisesRetention() || t.settings.retention > t.Retention {
			warnings = append(warnings, fmt.Sprintf("%s gets a longer retention.ms for the restore. Set %d again when the application has caught up.", t.Name, t.Retention))
		}
	}
	return warnings
}
