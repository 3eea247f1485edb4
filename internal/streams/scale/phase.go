package scale

import (
	"fmt"
	"slices"
	"time"
)

// Phase is a step of a scaling. The numbers are stored.
type Phase uint8

// The phases, in their order.
const (
	None     Phase = iota // there is no record
	Open                  // the application runs, and no command does
	Copying               // the application runs; the command grows the changelogs and copies ahead
	Warming               // as Copying, and members restore the future tasks
	Draining              // members give up their tasks
	Cut                   // the cutover: the changelogs have ended, and their tails are copied; from here only forward
	Copied                // the command writes tombstones
	Shown                 // the new factor holds; the change to Open waits for the daemons
	// Undoing follows Draining in place of Cut. The factor is 1 again, the command replaces the internal topics, and only None can follow.
	Undoing
)

var phaseNames = []string{"none", "open", "copying", "warming", "draining", "cut", "copied", "shown", "undoing"}

// Lease is how long Shown, or a phase for which [Phase.Leased] holds, lasts without a [Change]. Then the leader returns to Open.
const Lease = 20 * time.Second

// Leased reports whether the phase can be abandoned.
func (p Phase) Leased() bool { return p >= Copying && p <= Draining }

// AwaitsCommand reports whether the application is down until the command has finished.
func (p Phase) AwaitsCommand() bool { return p == Cut || p == Copied || p == Undoing }

// Valid reports whether this release knows the phase.
func (p Phase) Valid() bool { return int(p) < len(phaseNames) }

func (p Phase) String() string {
	if !p.Valid() {
		return "unknown"
	}
	return phaseNames[p]
}

// MarshalText implements encoding.TextMarshaler.
func (p Phase) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Phase) UnmarshalText(text []byte) error {
	i := slices.Index(phaseNames, string(text))
	if i < 0 {
		return fmt.Errorf("%.40q is no phase of a scaling", text)
	}
	*p = Phase(i)
	return nil
}
