package lane

import "time"

// WithholdFor is how long after a truncation gateways serve a lane only to a reader that has gone back to it. A lane's next owner has not.
const WithholdFor = time.Minute
