package main

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
)

// warnUnusedBlocks warns of unused blocks in a command's PEM files, as a daemon does in its log. Errors are reported where a file is
// used.
func (a *app) warnUnusedBlocks(flags *pflag.FlagSet) {
	warn := func(err error) {
		if errors.Is(err, certs.ErrUnused) && !slices.Contains(a.warnings, err.Error()) {
			a.warnf("%v", err)
		}
	}
	flags.VisitAll(func(f *pflag.Flag) {
		path := f.Value.String()
		if path == "" {
			return
		}
		if strings.HasSuffix(f.Name, "tls-ca") {
			_, _ = certs.NewAuthorities(path, warn)
		} else if port, ok := strings.CutSuffix(f.Name, "tls-cert"); ok && flags.Lookup(port+"tls-key") != nil {
			_, unused, _ := certs.ReadPair(path, flags.Lookup(port+"tls-key").Value.String())
			for _, warning := range unused {
				warn(warning)
			}
		}
	})
}
