package mover

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A missingFlagError is a refusal that a flag of the command ends.
type missingFlagError struct {
	error
	flag string // one argument, such as --store=counts=window
	// reserved says that the flag accepts a wrong result, or vouches for what nothing can check. No command that is printed has it.
	reserved bool
}

func missingFlag(flag, format string, args ...any) error {
	return missingFlagError{fmt.Errorf(format, args...), flag, strings.HasPrefix(flag, "--accept-")}
}

// missingWord is missingFlag for a flag with which the operator vouches for the application's code.
func missingWord(flag, format string, args ...any) error {
	return missingFlagError{fmt.Errorf(format, args...), flag, true}
}

// refusals are the reasons against a scaling, each once.
type refusals []error

// add takes errors that may be nil or joined.
func (r *refusals) add(errs ...error) {
	for _, err := range errs {
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			r.add(joined.Unwrap()...)
		} else if err != nil && !slices.ContainsFunc(*r, func(known error) bool { return known.Error() == err.Error() }) {
			*r = append(*r, err)
		}
	}
}

// flags returns the flags that end refusals.
func (r *refusals) flags() proposal {
	p := proposal{flags: []string{}, suffice: true}
	for _, err := range *r {
		missing, ok := errors.AsType[missingFlagError](err)
		p.suffice = p.suffice && ok
		if !ok || slices.Contains(p.flags, missing.flag) {
			continue
		}
		p.flags = append(p.flags, missing.flag)
		if missing.reserved {
			p.reserved = append(p.reserved, missing.flag)
		}
	}
	return p
}
