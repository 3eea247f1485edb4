package mover

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/parts"
)

// This file offers keep in the refusals that it ends, and chooses the flags that a dry run proposes.

// A keepableError is a refusal that ends if the parts of some topics keep their tasks.
type keepableError struct {
	error
	topics []string
}

func (e keepableError) Unwrap() error { return e.error }

// unlessKept marks the refusals in err, which may be nil or joined.
func unlessKept(err error, topics ...string) error {
	var each refusals
	each.add(err)
	for i := range each {
		each[i] = keepableError{each[i], topics}
	}
	return errors.Join(each...)
}

// offerKeeps adds the flags to the text of each marked refusal in err, which may be nil or joined.
func (s *Scaling) offerKeeps(err error) error {
	var each refusals
	each.add(err)
	for i, refusal := range each {
		needed, flags := s.keepsAgainst(refusal, nil)
		switch rest := s.layout.Scaled(needed...); {
		case len(needed) == 0:
		case len(rest) == 0:
			each[i] = fmt.Errorf("%w%s", refusal, s.protocolHint())
		case s.unproven(rest) != nil:
			each[i] = fmt.Errorf("%w. As for keep, %s", refusal, s.unproven(rest).Error())
		default:
			each[i] = fmt.Errorf("%w. To leave those tasks as they are and scale the rest, add %s", refusal, spoken(flags))
		}
	}
	return errors.Join(each...)
}

// keepsAgainst returns the parts that end a refusal, and their flags, but for those in chosen.
func (s *Scaling) keepsAgainst(refusal error, chosen parts.Layout) (needed parts.Layout, flags []string) {
	keepable, _ := errors.AsType[keepableError](refusal)
	for _, topic := range keepable.topics {
		if p := s.layout.Of(topic); p != nil && !slices.Contains(chosen, p) {
			needed = append(needed, p)
			flags = append(flags, s.keepFlags(p.JoinedWith(topic)...)...)
		}
	}
	return needed, flags
}

// keepFlags returns one argument for each topic.
func (s *Scaling) keepFlags(topics ...string) (flags []string) {
	internal := slices.Concat(s.topics, s.kept, s.unfit)
	for _, name := range topics {
		switch t := find(internal, name); {
		case t == nil:
			flags = append(flags, "--input="+name+"=keep")
		case t.repartition:
			flags = append(flags, "--repartition="+t.stem+"=keep")
		default:
			flags = append(flags, storeFlag(t, Keep))
		}
	}
	return flags
}

// spoken returns flags as a message has them.
func spoken(flags []string) string {
	var words []string
	for _, flag := range flags {
		words = append(words, strings.Replace(flag, "=", " ", 1))
	}
	return strings.Join(words, " ")
}

// A proposal has the flags that end refusals.
type proposal struct {
	flags    []string
	reserved []string     // those of them that only the operator may add
	suffice  bool         // they end all
	kept     parts.Layout // by these flags
}

// needsNewConsent reports whether a flag is reserved for the operator, who has not given it before.
func (s *Scaling) needsNewConsent(missing missingFlagError) bool {
	consented := missing.flag == "--accept-late-records" && s.App != nil && s.App.AcceptsLate
	return missing.reserved && !consented
}

// propose keeps a part where no other flag helps, and then where that flag is reserved, as long as another part is left to scale.
func (s *Scaling) propose() (p proposal) {
	all := slices.Clone(s.refusals)
	var keeps []string
	keepFor := func(applies func(missingFlagError) bool) {
		for _, refusal := range all {
			missing, _ := errors.AsType[missingFlagError](refusal)
			needed, flags := s.keepsAgainst(refusal, p.kept)
			kept := slices.Concat(p.kept, needed)
			if rest := s.layout.Scaled(kept...); applies(missing) && len(rest) > 0 && s.unproven(rest) == nil {
				p.kept, keeps = kept, append(keeps, flags...)
			}
		}
	}
	keepFor(func(missing missingFlagError) bool { return missing.flag == "" })
	for before := -1; before < len(p.kept); { // a kept part may have windows, which then need their writers kept
		before = len(p.kept)
		for _, t := range s.stores() {
			if slices.Contains(p.kept, s.layout.Of(t.Name)) {
				all.add(s.refuseLateWhileKept(t))
			}
		}
		keepFor(s.needsNewConsent)
	}
	if p.kept != nil {
		for i := range s.move.described.Subtopologies {
			if sub := &s.move.described.Subtopologies[i]; slices.Contains(p.kept, s.partOf(sub)) {
				all.add(s.refusePause(sub))
			}
		}
	}
	all = slices.DeleteFunc(all, func(refusal error) bool {
		needed, _ := s.keepsAgainst(refusal, nil)
		return len(needed) > 0 && len(needed.Scaled(p.kept...)) == 0
	})
	rest := all.flags()
	rest.flags, rest.kept = append(rest.flags, keeps...), p.kept
	return rest
}
