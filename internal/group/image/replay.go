package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// maxRewound bounds [PartitionImage.Rewound]. Apply checks it, so another value is another format.
const maxRewound = 64

// Rewound is the offsets From to To, both included, that a rewind has taken back in a range, and that a consumer may still have in a map.
type Rewound struct {
	Range    keyrange.Range
	From, To int64
}

func (r Rewound) valid() bool { return !r.Range.Empty() && 0 <= r.From && r.From <= r.To }

// WasRewound reports whether a rewind has taken an offset back in any of some slots.
func (p *PartitionImage) WasRewound(slots keyrange.Range, offset int64) bool {
	return slices.ContainsFunc(p.Rewound, func(r Rewound) bool { return r.From <= offset && offset <= r.To && !r.Range.Overlap(slots).Empty() })
}

// addRewound forgets no offset: at the bound, the two oldest entries become one that covers both.
func (p *PartitionImage) addRewound(r Rewound) {
	if !r.valid() || slices.Contains(p.Rewound, r) {
		return
	}
	all := slices.Concat(p.Rewound, []Rewound{r}) // copies of the image share the old list
	if len(all) > maxRewound {
		all[1] = Rewound{keyrange.Whole(), min(all[0].From, all[1].From), max(all[0].To, all[1].To)}
		all = all[1:]
	}
	p.Rewound = all
}
