package scale

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
)

// The errors after which a change is certainly not stored.
var (
	ErrRefused = errors.New("refused")
	// ErrStale means that the record has changed since it was read: the lease has ended, or another command runs.
	ErrStale = errors.New("the application's record has changed meanwhile")
	// ErrWaiting means that the same change can succeed later. It has renewed the lease.
	ErrWaiting = errors.New("waiting")
)

// Limits of the records.
const (
	MaxApps       = 10_000
	MaxPartitions = 10_000 // of one topic, at the target
	maxClientIDs  = 100
	maxTopicName  = 249 // bytes, as in Kafka
)

// Change is a compare-and-set of a record.
type Change struct {
	// App is the record as it was read, with the fields that are to change; Sequence is 0 if there was none. The leader sets Sequence,
	// Since, Factor and the history of the inputs. The phase None removes the record.
	App
	// Renew only renews the lease. It needs no field but Name, and may be sent beside other changes.
	Renew bool `json:"renew,omitempty"`
	// Creates, beside Renew, asks instead whether the Client may create this changelog. Windows has the same name if it has windows. After
	// [ErrWaiting] the client is to be told that the changelog was created, since any error would end it: its assignment will be refused.
	Creates string `json:"creates,omitempty"`
	Windows string `json:"windows,omitempty"`
	Client  string `json:"client,omitempty"`
	// Undo says that the phase Draining begins an undo. The application must have stopped, and its inputs need not fit the record.
	Undo bool `json:"undo,omitempty"`
	// Check only checks the change.
	Check bool `json:"check,omitempty"`
}

// Refusef returns an error that wraps [ErrRefused].
func Refusef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// Successor returns the record that follows from the App of a [Change] at a time in Unix milliseconds. The error wraps [ErrStale] or
// [ErrRefused].
func (as Apps) Successor(wanted *App, now int64) (*App, error) {
	old := as.Named(wanted.Name)
	if old == nil {
		old = &App{Factor: 1, Target: 1}
	}
	if wanted.Sequence != old.Sequence {
		return nil, ErrStale
	}
	if !old.Phase.leadsTo(wanted.Phase) {
		return nil, Refusef("the phase %s cannot follow %s", wanted.Phase, old.Phase)
	}
	next := old.followedBy(wanted, now)
	if next.Phase == None {
		return next, nil
	}
	if next.Phase == Undoing {
		return old.undoing(next), nil
	}
	for i := range next.Inputs {
		in := &next.Inputs[i]
		inherit(in, old.Input(in.Topic))
		in.Ordered = old.Orders(in.Topic, in.ID, in.Ordered)
	}
	if err := errors.Join(next.Validate(), old.admits(next), as.admit(next)); err != nil {
		return nil, Refusef("%v", err)
	}
	return next, nil
}

// undoing returns the record for the phase Undoing. It only keeps the application down, so it has no factor and no changelog. The
// application's tools can then commit the offsets of real partitions.
func (a *App) undoing(next *App) *App {
	undoing := a.Clone()
	undoing.Sequence, undoing.Since, undoing.Note = next.Sequence, next.Since, next.Note
	undoing.Phase, undoing.Factor, undoing.Target = Undoing, 1, 1
	undoing.Changelogs, undoing.Parted, undoing.Refused, undoing.Releases = nil, false, "", Releases{}
	for i, in := range undoing.Inputs {
		undoing.Inputs[i] = Input{Topic: in.Topic, ID: in.ID, Partitions: in.Partitions, Repartition: in.Repartition}
	}
	return undoing
}

// UndoCommand returns the command that takes the application back to its real partitions.
func (a *App) UndoCommand() string { return "coordinatord streams undo " + a.Name + " --to KAFKA" }

// inherit takes the fields that no command may change from the input's last entry, which may be nil.
func inherit(in, old *Input) {
	if old == nil || old.ID != in.ID {
		old = &Input{Base: in.Base}
	}
	if old.Kept == 0 || in.Kept != 0 { // see [Input.Keeping]
		in.Base = old.Base
	}
	in.Growths = old.Growths
	in.Levels = old.Levels
	in.Retired = old.Retired
}

// WithInputs returns the next record, in the same phase, for the leader's own changes of the inputs. The time is in Unix milliseconds.
func (a *App) WithInputs(inputs []Input, now int64) (*App, error) {
	wanted := *a
	wanted.Inputs = inputs
	next := a.followedBy(&wanted, now)
	return next, next.Validate()
}

// Extended reports whether the record has a field that v0.4.0 cannot read.
func (a *App) Extended() bool {
	return a.SparesDefaults || a.AcceptsLate || a.Parted || a.Refused != "" ||
		slices.ContainsFunc(a.Inputs, func(in Input) bool { return in.HasHistory() || in.Retired })
}

// HasHistory reports whether Base, Growths or Levels is set.
func (in Input) HasHistory() bool { return in.Base != 0 || in.Growths != 0 || in.Levelling() }

func (p Phase) leadsTo(next Phase) bool {
	switch {
	case p == None:
		return next.Leased()
	case next == None:
		return true
	case p == Open:
		return next <= Draining
	case p.Leased():
		return next == Open || next.Leased() || p == Draining && (next == Cut || next == Undoing)
	case p == Undoing:
		return false
	case p == Shown:
		return next == Open
	}
	return next == p || next == p+1
}

// followedBy returns a copy of wanted, with the fields that the leader sets.
func (a *App) followedBy(wanted *App, now int64) *App {
	next := wanted.Clone()
	next.Sequence = max(a.Sequence+1, uint64(max(now, 0)))
	next.Since = a.Since
	if next.Phase != a.Phase {
		next.Since = now
	}
	next.Factor = a.Factor
	next.Parted = a.Parted && a.Scaled() || next.NeedsParts()
	switch next.Phase { //nolint:exhaustive // the other phases keep the factor
	case None:
		return &App{Name: next.Name, Sequence: next.Sequence, Since: now, Factor: 1, Target: 1}
	case Shown:
		next.Factor = next.Target
	}
	slices.SortFunc(next.Inputs, func(a, b Input) int { return strings.Compare(a.Topic, b.Topic) })
	slices.SortFunc(next.Changelogs, func(a, b Changelog) int { return strings.Compare(a.Topic, b.Topic) })
	if !next.Phase.AwaitsCommand() {
		for i := range next.Changelogs {
			next.Changelogs[i].Ends = nil
		}
	}
	return next
}

// admits returns why next would change the meaning of stored offsets or of the cutover.
func (a *App) admits(next *App) error {
	if next.Target%a.Target != 0 {
		return fmt.Errorf("the factor %d is no multiple of %d, to which the changelogs were grown", next.Target, a.Target)
	}
	for _, in := range a.Inputs {
		switch now := next.Input(in.Topic); {
		case now == nil || now.ID != in.ID && !a.ReadsWhole(in.Topic):
		case now.Factor(a.Factor) != in.Factor(a.Factor):
			return fmt.Errorf("the input %s has the factor %d, which only a cutover changes: use the command of the daemons' release", in.Topic, in.Factor(a.Factor))
		case a.Divided(in.Topic) != nil && now.Partitions != in.Partitions:
			return fmt.Errorf("the input %s was scaled with %d partitions, and cannot go on with %d", in.Topic, in.Partitions, now.Partitions)
		}
	}
	if a.Phase < Cut && next.Phase < Cut {
		return nil
	}
	// The daemons have acknowledged the record of the phase Draining, and no other scope or input.
	same := func(x, y Changelog) bool {
		return x.Topic == y.Topic && x.ID == y.ID && x.Partitions == y.Partitions && x.Base == y.Base && x.Kept == y.Kept &&
			(x.Ends == nil || y.Ends == nil || slices.Equal(x.Ends, y.Ends))
	}
	if next.Target != a.Target || !slices.EqualFunc(next.Inputs, a.Inputs, Input.Equal) || !slices.Equal(next.ClientIDs, a.ClientIDs) ||
		!slices.EqualFunc(next.Changelogs, a.Changelogs, same) {
		return fmt.Errorf("from the cutover on, the scaling to the factor %d can only be finished as it began", a.Target)
	}
	return nil
}

func (as Apps) admit(next *App) error {
	if len(as) >= MaxApps && as.Named(next.Name) == nil {
		return fmt.Errorf("the limit of %d scaled applications is reached", MaxApps)
	}
	for _, other := range as {
		if other.Name != next.Name && other.overlaps(next) {
			return fmt.Errorf("its client ids cannot be told from those of the scaled application %q", other.Name)
		}
	}
	return nil
}

// Validate returns why a record cannot be stored.
func (a *App) Validate() error {
	switch {
	case !a.Phase.Valid():
		return errors.New("the phase is unknown")
	case a.Target < 1 || a.Target > MaxFactor:
		return fmt.Errorf("the factor %d is not between 1 and %d", a.Target, MaxFactor)
	case a.Factor < 1 || a.Target%a.Factor != 0:
		return fmt.Errorf("the factor %d is no multiple of the present one, %d", a.Target, a.Factor)
	case len(a.Inputs) == 0 && a.Phase != None:
		return errors.New("the application has no input")
	case len(a.Refused) > maxTopicName:
		return errors.New("the name of the refused changelog is too long")
	case !a.Releases.Checked.valid() || !a.Releases.Unchecked.valid():
		return fmt.Errorf("the traits of its releases are malformed, or take more than %d KiB", maxTraitBytes>>10)
	case len(a.ClientIDs) > maxClientIDs || slices.Contains(a.ClientIDs, ""):
		return fmt.Errorf("an application has at most %d prefixes of client ids, and no empty one", maxClientIDs)
	}
	previous := ""
	for _, in := range a.Inputs {
		switch err := cmp.Or(a.validateFactor(in.Topic, in.Base, in.Kept), validateTopic(previous, in.Topic, in.ID, in.Partitions, in.Factor(a.Target))); {
		case err != nil:
			return err
		case in.Growths < 0 || in.Growths > maxGrowths:
			return fmt.Errorf("%s can grow at most %d times", in.Topic, maxGrowths)
		case !in.levelsValid():
			return fmt.Errorf("the levels of %s do not fit its %d partitions", in.Topic, in.Partitions)
		}
		previous = in.Topic
	}
	return a.validateChangelogs()
}

func (a *App) validateChangelogs() error {
	previous := ""
	for _, c := range a.Changelogs {
		switch err := cmp.Or(a.validateFactor(c.Topic, c.Base, c.Kept), validateTopic(previous, c.Topic, c.ID, c.Partitions, ownFactor(a.Target, c.Base, c.Kept))); {
		case err != nil:
			return err
		case a.Input(c.Topic) != nil:
			return fmt.Errorf("%s is both an input and a changelog", c.Topic)
		case a.Phase.AwaitsCommand() && c.Kept == 0 && len(c.Ends) != int(c.Tasks(a.Factor)):
			return fmt.Errorf("the cutover has %d end offsets of %s, which has %d partitions", len(c.Ends), c.Topic, c.Tasks(a.Factor))
		}
		previous = c.Topic
	}
	return nil
}

func validateTopic(previous, name string, id [16]byte, partitions, factor int32) error {
	switch size := int64(partitions) * int64(factor); {
	case !topicname.Legal(name) || id == [16]byte{}:
		return fmt.Errorf("%.250q is no topic", name)
	case name <= previous:
		return fmt.Errorf("the topic %s is named twice, or out of order", name)
	case size < 1 || size > MaxPartitions:
		return fmt.Errorf("%s would have %d partitions, and can have 1 to %d", name, size, MaxPartitions)
	}
	return nil
}
