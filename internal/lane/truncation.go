package lane

import "time"

// WithholdFor is how long after a truncation gateways serve a lane only to a reader that has gone back to it, or for which the
// Raft leader vouches.
const WithholdFor = time.Minute
