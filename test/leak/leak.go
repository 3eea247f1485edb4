// Package leak fails the tests of a package that leave goroutines behind.
package leak

import (
	"fmt"
	"os"

	"go.uber.org/goleak"
)

// tries is how often goleak looks, which takes it half a second when it finds something: on a busy machine, goroutines that
// were told to end need longer than that.
var tries = 60

// fetchManager is a goroutine of franz-go that now and then outlives a closed client. A client that is not closed leaves others too.
const fetchManager = "github.com/twmb/franz-go/pkg/kgo.(*fetchManager).manageFetchConcurrency"

// VerifyTestMain runs the tests, looks for goroutines that are left, and ends the process.
func VerifyTestMain(m interface{ Run() int }) { os.Exit(Verify(m.Run())) }

// Verify returns the exit code of a package's tests: that of the tests themselves, or 1 if they passed and left goroutines.
func Verify(code int) int {
	if code != 0 {
		return code
	}
	var err error
	for range tries {
		if err = goleak.Find(goleak.IgnoreTopFunction(fetchManager)); err == nil {
			return 0
		}
	}
	fmt.Fprintln(os.Stderr, "the tests have passed, and left goroutines:", err)
	return 1
}
