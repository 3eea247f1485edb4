package layout

import "time"

// LookupInterval is how often the backlogs of split partitions are looked up.
const LookupInterval = time.Second
