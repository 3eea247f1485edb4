package lane

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
)

// The bounds of [Retries].
const (
	MaxRetries      = 32
	MinRetryAfter   = time.Second
	MaxRetryAfter   = 7 * 24 * time.Hour
	DefaultMaxSkips = 10
)

// Retries is a group's policy for its parked keys.
type Retries struct {
	// RetryAfter has the wait before each further delivery of a parked key. It is shared between copies.
	RetryAfter []time.Duration `json:"retry_after,omitempty"`
	// SkipTo is the topic that gets a record which has failed in all retries; "": no record is skipped.
	SkipTo string `json:"then_skip_to,omitempty"`
	// SkipFrom has the topics whose records may be copied: those of the group on which the operator had READ when it set SkipTo. The
	// gateway fills it in. It is shared between copies.
	SkipFrom []string `json:"skip_from,omitempty"`
	// MaxSkips bounds the records that are skipped in an hour; 0: [DefaultMaxSkips].
	MaxSkips int32 `json:"max_skips_per_hour,omitempty"`
}

// SkipsPerHour returns the bound that is in force.
func (r Retries) SkipsPerHour() int { return int(cmp.Or(r.MaxSkips, DefaultMaxSkips)) }

func (r Retries) noRetries() bool { return len(r.RetryAfter) == 0 && r.SkipTo == "" && r.MaxSkips == 0 }

// SkipNeedsRetries refuses a policy that would skip a record without a retry.
const SkipNeedsRetries = "--then-skip-to needs --retry-after, since a record is skipped only after its retries have failed; to end the policy, set both to ''"

func (r Retries) validateRetries() error {
	if len(r.RetryAfter) > MaxRetries {
		return fmt.Errorf("a key can be retried at most %d times", MaxRetries)
	}
	for _, wait := range r.RetryAfter {
		if wait < MinRetryAfter || wait > MaxRetryAfter {
			return fmt.Errorf("the time before a retry must be between %v and %v", MinRetryAfter, MaxRetryAfter)
		}
	}
	switch {
	case r.SkipTo != "" && !topicname.Legal(r.SkipTo):
		return fmt.Errorf("%.250q is not a legal topic name", r.SkipTo)
	case r.SkipTo == "" && len(r.SkipFrom) > 0:
		return errors.New("topics to skip from need a topic to skip to")
	case r.MaxSkips < 0:
		return errors.New("the number of skips in an hour must not be negative")
	}
	return nil
}
