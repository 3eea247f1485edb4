package rate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Two readers take ten turns of ten records each. The group's offset is first one, and in the last turn another.
func TestWhichCommitsDisownAReader(t *testing.T) {
	for name, c := range map[string]struct {
		own, other, first, last int64
		reconnected, disowned   bool
	}{
		"it trails the commit":                  {own: 0, other: 500, first: 500, last: 550, disowned: true},
		"it has begun beyond the commit":        {own: 900, other: 500, first: 500, last: 550, disowned: true},
		"its unsent response has the record":    {own: 500, other: 500, first: 500, last: 595, disowned: true},
		"both have had the record":              {own: 500, other: 500, first: 500, last: 590},
		"neither has had it":                    {own: 0, other: 500, first: 500, last: 5000},
		"it reads below an old commit":          {own: 0, other: 500, first: 510, last: 510},
		"its former connection had the records": {own: 600, other: 500, first: 500, last: 550, reconnected: true},
	} {
		var b Bucket
		var own, other, former Reader
		disowned, at := false, Place{Topic: "t"}
		if c.reconnected {
			b.Served(&former, at, 500, 600)
		}
		for turn := range int64(10) {
			b.at = b.at.Add(time.Second)
			b.Served(&other, at, c.other+10*turn, c.other+10*turn+10)
			committed := c.first
			if turn == 9 {
				committed = c.last
			}
			if b.Served(&own, at, c.own+10*turn, c.own+10*turn+10) {
				disowned = b.Disowns(&own, []Place{at}, []int64{committed}) || disowned
			}
		}
		require.Equal(t, c.disowned, disowned, name)
	}
}
