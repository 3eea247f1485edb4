// Command sim plays the simulation of the consumer protocol or of streams groups, and says what came of it.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/coordinatord/coordinatord/test/digest"
	"github.com/coordinatord/coordinatord/test/groupsim"
)

func main() {
	seed := flag.Uint64("seed", 1, "of the run")
	steps := flag.Uint64("steps", 1_000_000, "to be played at least")
	episode := flag.Uint64("episode", 0, "play only this episode, and print its trace")
	expect := flag.Bool("expect-violation", false, "succeed only if a rule is found broken: for planted faults")
	streams := flag.Bool("streams", false, "simulate streams groups")
	digests := flag.Bool("digest", false, "print a hash of the leader's records, responses, notices and lookups")
	flag.Parse()
	var sum digest.Sum
	if *digests {
		groupsim.Observe = sum.Add
	}
	subject, target := groupsim.Consumers, "sim KIND=consumer"
	if *streams {
		subject, target = groupsim.Streams, "sim KIND=streams"
	}
	err := run(subject, target, *seed, *steps, *episode, *expect)
	if *digests {
		fmt.Println("digest", &sum)
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func run(subject groupsim.Subject, target string, seed, steps, episode uint64, expect bool) error {
	if episode != 0 {
		return subject.Play(episode, new(groupsim.Stats), os.Stdout)
	}
	stats, violation := subject.Run(seed, steps)
	switch {
	case expect && violation == nil:
		return errors.New("the planted fault was not found")
	case expect:
		fmt.Println("VIOLATION", violation)
		return nil
	case violation != nil:
		return fmt.Errorf("VIOLATION %w\nsee its trace with: make %s EPISODE=<number>", violation, target)
	}
	stats.Write(os.Stdout)
	fmt.Println("0 violations")
	if rare := stats.Rare(); len(rare) > 0 {
		return fmt.Errorf("too rare, so this run has shown too little: %q", rare)
	}
	return nil
}
