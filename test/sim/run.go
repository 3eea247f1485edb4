package sim

import "slices"

// Run plays episodes of the random walk until so many steps are done, or a rule is broken. If a profile is named all are of
// it; otherwise the steps of the worlds with transactions or operators come on top, and the run goes on, for up to three times the steps,
// until no kind of event is rare. Progress, if not nil, is called after each episode.
func Run(profile string, seed, steps uint64, progress func(total *Stats)) (*Stats, *Episode, *Failure) {
	c := course{seed: seed, worlds: make([]Stats, len(profiles))}
	only := slices.Index(Profiles(), profile)
	for c.steps < steps || only < 0 && c.steps < 3*steps && c.total.Rare(Least(steps)) != nil {
		world := only
		if only < 0 {
			world = c.world()
		}
		ep := c.episode(world)
		stats, failure := Play(ep)
		c.total.merge(stats)
		c.worlds[world].merge(stats)
		if only >= 0 || profiles[world].extra == 0 {
			c.steps += stats.Steps
		}
		if failure != nil {
			return &c.total, ep, failure
		}
		if progress != nil {
			progress(&c.total)
		}
	}
	return &c.total, nil, nil
}

// course chooses the worlds that a run goes through, so that each kind of event happens often enough.
type course struct {
	seed, n uint64 // of the run; how many seeds of episodes were drawn
	steps   uint64 // that count towards the end of the run
	total   Stats
	worlds  []Stats // by profile
}

// world returns the profile for the next episode: that in which the kind that has been the rarest so far happens most often.
// Little was seen of a world that was played little, so it is taken for somewhat better than it looks.
// Worlds with transactions have a fixed share instead: the one that mixes most faults is the best for no single kind.
func (c *course) world() int {
	for i := range profiles {
		if 100*c.worlds[i].Steps < profiles[i].extra*c.steps {
			return i
		}
	}
	rarest, least := 0, c.total.Count[0]
	for i, n := range c.total.Count[:TxnCommitted] {
		if n < least {
			rarest, least = i, n
		}
	}
	best, most := 0, 0.0
	for i := range c.worlds {
		w := &c.worlds[i]
		if rate := float64(w.Count[rarest]+10) / float64(w.Steps+1000); rate > most && profiles[i].extra == 0 {
			best, most = i, rate
		}
	}
	return best
}

// episode returns the next episode that leads through a world. Its seed says so itself: it can be played again alone.
func (c *course) episode(world int) *Episode {
	for {
		c.n++
		seed := EpisodeSeed(c.seed, c.n)
		if d, p := start(seed); p == &profiles[world] {
			return walk(seed, d, p)
		}
	}
}

// EpisodeSeed returns the seed of the n-th episode of a run: a mixing of both, so that runs do not share episodes.
func EpisodeSeed(seed, n uint64) uint64 {
	x := seed*0x9e3779b97f4a7c15 + n + 1
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}
