// Command sim plays the simulation and says what came of it.
package main

import (
	"flag"
	"fmt"
	"os"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/digest"
	"github.com/coordinatord/coordinatord/test/sim"
)

// suite is a set of worlds.
type suite struct {
	target string // of make
	worlds []string
	walk   func(seed uint64) *sim.Episode
	run    func(world string, seed, steps uint64, progress func(*sim.Stats)) (*sim.Stats, *sim.Episode, *sim.Failure)
	rare   func(stats *sim.Stats, steps uint64) []sim.Event
}

var (
	ranges = &suite{"sim", sim.Profiles(), sim.Walk, sim.Run, func(s *sim.Stats, steps uint64) []sim.Event { return s.Rare(sim.Least(steps)) }}

	withLanes = &suite{"sim KIND=lanes", sim.LaneProfiles(), sim.WalkLanes, sim.RunLanes, (*sim.Stats).RareOfLanes}
)

func main() {
	seed := flag.Uint64("seed", 1, "of the run")
	steps := flag.Uint64("steps", 1_000_000, "to be played at least")
	episode := flag.Uint64("episode", 0, "play only the episode of this seed, and say what happens in it")
	expect := flag.Bool("expect-violation", false, "succeed only if a rule is found broken: for planted faults")
	plays := flag.Int("shrink", 400, "how many episodes may be played to shorten a failing one")
	lines := flag.Int("lines", 40, "how much of a shortened episode's end is told")
	world := flag.String("world", "", "stay in one of the worlds: "+strings.Join(sim.Profiles(), ", "))
	lanes := flag.Bool("lanes", false, "play the worlds of lanes: "+strings.Join(sim.LaneProfiles(), ", "))
	profile := flag.String("cpuprofile", "", "where to write a profile")
	digests := flag.Bool("digest", false, "print a hash of the leader's records, responses, notices and lookups")
	flag.Parse()
	var sum digest.Sum
	if *digests {
		sim.Observe = sum.Add
	}
	s := ranges
	if *lanes {
		s = withLanes
	}
	if *world != "" && !slices.Contains(s.worlds, *world) {
		fmt.Fprintf(os.Stderr, "there is no world %q\n", *world)
		os.Exit(2)
	}
	stop := func() {}
	if *profile != "" {
		f, err := os.Create(*profile)
		if err == nil {
			err = pprof.StartCPUProfile(f)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(2)
		}
		stop = pprof.StopCPUProfile
	}
	code := s.play(*world, *seed, *steps, *episode, *plays, *lines, *expect)
	stop()
	if *digests {
		fmt.Println("digest", &sum)
	}
	os.Exit(code)
}

func (s *suite) play(world string, seed, steps, episode uint64, plays, lines int, expect bool) int {
	began := time.Now()
	var (
		stats   *sim.Stats
		ep      *sim.Episode
		failure *sim.Failure
	)
	if episode != 0 {
		ep = s.walk(episode)
		stats, failure = sim.Play(ep)
	} else {
		next := began.Add(10 * time.Second)
		stats, ep, failure = s.run(world, seed, steps, func(total *sim.Stats) {
			if now := time.Now(); now.After(next) {
				next = now.Add(10 * time.Second)
				fmt.Fprintf(os.Stderr, "%d steps, %.0f/s\n", total.Steps, float64(total.Steps)/time.Since(began).Seconds())
			}
		})
	}
	if failure == nil || !expect {
		stats.Write(os.Stdout)
		fmt.Printf("%-36s %12.0f\n", "steps per second", float64(stats.Steps)/time.Since(began).Seconds())
	}
	if failure != nil {
		s.report(ep, failure, plays, lines, expect)
		if expect {
			return 0
		}
		return 1
	}
	fmt.Println("0 violations")
	if expect {
		fmt.Println("the planted fault was not found")
		return 1
	}
	if episode != 0 || world != "" {
		return 0
	}
	if rare := s.rare(stats, steps); len(rare) > 0 {
		fmt.Printf("happened too rarely, so this run has shown too little: %v\n", rare)
		return 1
	}
	return 0
}

// report prints a broken rule and the shortest history of it that was found.
func (s *suite) report(ep *sim.Episode, failure *sim.Failure, plays, lines int, expect bool) {
	fmt.Printf("VIOLATION %v\n", failure)
	if expect {
		return
	}
	fmt.Printf("play it again with: make %s EPISODE=%d\n", s.target, ep.Seed)
	short, last := sim.Shrink(ep, failure, plays)
	fmt.Printf("shortened to %d of %d operations, where it fails with:\n  %s\n", len(short.Ops), len(ep.Ops), last.Reason)
	fmt.Printf("setting: %+v\n", short.Setting)
	for _, op := range short.Ops {
		fmt.Println("  " + op.String())
	}
	fmt.Println("what happens at the end:")
	for _, line := range sim.Tail(short, lines) {
		fmt.Println("  " + line)
	}
}
