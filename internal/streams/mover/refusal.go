package mover

import (
	"errors"
	"fmt"
	"slices"
)

// A missingFlagError is a refusal that a flag of the command ends.
type missingFlagError struct {
	error
	flag string // one argument, such as --store=counts=window
}

func missingFlag(flag, format string, args ...any) error {
	return missingFlagError{fmt.Errorf(format, args...), flag}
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

// flags returns the flags that end refusals, and whether they end all.
func (r *refusals) flags() (flags []string, suffice bool) {
	flags, suffice = []string{}, true
	for _, err := range *r {
		missing, ok := errors.AsType[missingFlagError](err)
		if ok && !slices.Contains(flags, missing.flag) {
			flags = append(flags, missing.flag)
		}
		suffice = suffice && ok
	}
	return flags, suffice
}
