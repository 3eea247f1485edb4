package probe

import (
	"slices"
	"time"
)

// This file parks a retried key again without a search.

// maxConvicts bounds the records that [Probe.Retried] remembers.
const maxConvicts = 4 * MaxParks

// convict is a slot that is being retried.
type convict struct {
	Culprit
	proof int64 // a commit beyond this offset ends the retry
	// held is how long live owners have fetched it. That ends the retry too: a client may have processed the record at its committed offset.
	held time.Duration
}

// Retried takes a slot that is assigned again from an offset. Until it gets beyond that and the culprit's, which is -1 if no record was
// named, one failure suffices to park it again.
func (p *Probe) Retried(c Culprit, from int64) {
	p.convicts = append(p.convicts[max(0, len(p.convicts)-maxConvicts+1):], convict{Culprit: c, proof: max(c.Offset, from)})
}

func (p *Probe) followConvicts(at *Position, elapsed time.Duration) {
	for i := len(p.convicts) - 1; i >= 0; i-- {
		c := &p.convicts[i]
		if c.Log != at.Log || !at.Range.Has(c.Slot) {
			continue
		}
		if at.Fetched && !at.Disconnected {
			c.held += elapsed
		}
		if at.Committed > c.proof || c.held > 2*p.after+answerLasts {
			p.convicts = slices.Delete(p.convicts, i, i+1)
		}
	}
}

func (p *Probe) convictOf(r *rest) *Culprit {
	for i := 0; i < len(p.convicts) && r.Range.Size() == 1; i++ {
		if c := &p.convicts[i].Culprit; c.Log == r.Log && c.Slot == r.Range.Lo {
			return c
		}
	}
	return nil
}

// relapse returns a retried record that has failed again, or nil.
func (p *Probe) relapse() *Culprit {
	for _, r := range p.rests {
		if c := p.convictOf(r); c != nil && (r.failures > 0 || r.clock.Waited >= p.after) {
			return c
		}
	}
	return nil
}
