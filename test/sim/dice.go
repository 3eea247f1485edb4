package sim

import (
	"math/rand/v2"
	"time"
)

// dice are the random choices of one part of the world. Each part has its own, so that leaving an operation out of an
// episode changes the choices of other parts as little as can be.
type dice struct{ r *rand.Rand }

func newDice(seed, part uint64) dice {
	return dice{rand.New(rand.NewPCG(seed, part*0x9e3779b97f4a7c15+1))}
}

// chance is true so many times of a thousand.
func (d dice) chance(perMille int) bool { return d.r.IntN(1000) < perMille }

// below returns a number from 0 to n-1; 0 if n is not positive.
func (d dice) below(n int) int {
	if n <= 1 {
		return 0
	}
	return d.r.IntN(n)
}

// between returns a duration from lo to hi.
func (d dice) between(lo, hi time.Duration) time.Duration {
	if hi <= lo {
		return lo
	}
	return lo + time.Duration(d.r.Int64N(int64(hi-lo)+1))
}

// around returns a duration of about the mean, often shorter and now and then much longer.
func (d dice) around(mean time.Duration) time.Duration {
	return time.Duration(d.r.ExpFloat64() * float64(mean))
}
