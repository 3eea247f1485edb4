package rate

import "time"

const (
	// minPatience exceeds librdkafka's default interval between two commits.
	minPatience = 7 * time.Second
	// trickle is how often a full queue still gets a response, in case its application waits for further records before it commits.
	trickle = 10 * time.Second
)

// Queue follows the records of one partition or lane in a client that prefetches without regard to its application. Say that such a member
// hangs for ten minutes. It would go on fetching its part of the rate, which others could use, and then work all of it off at full speed.
//
// Only commits show what the application has done. So a queue is *full* once it has half as many records again as a commit usually covers,
// and the oldest has waited half as long again as a commit usually takes. That leaves alone those who commit by time, by count, or never.
//
// The zero value is empty. It is not safe for concurrent use.
type Queue struct {
	responses []response // that no commit has passed, the oldest first
	records   int        // in those
	sentAt    time.Time

	committedAt time.Time     // or when the first response was sent
	step        int           // the most records that a recent commit has covered; 0: there was none
	gap         time.Duration // the shortest recent time between two commits
}

type response struct {
	after   int64 // the offset after its last record
	records int
	at      time.Time
}

// Sent notes a response with so many records below an offset. After a seek back, the client has dropped those that it had.
func (q *Queue) Sent(after int64, records int, now time.Time) {
	if n := len(q.responses); n > 0 && after <= q.responses[n-1].after {
		q.responses, q.records = nil, 0
	}
	if q.committedAt.IsZero() {
		q.committedAt = now
	}
	q.records += records
	q.sentAt = now
	// A client that never commits must not cost memory for each response.
	if n := len(q.responses); n > 0 && now.Sub(q.responses[n-1].at) < now.Sub(q.responses[0].at)/8 && n > 1024 {
		q.responses[n-1].after = after
		q.responses[n-1].records += records
		return
	}
	q.responses = append(q.responses, response{after, records, now})
}

// Committed takes a look at the committed offset.
func (q *Queue) Committed(offset int64, now time.Time) {
	covered := 0
	for len(q.responses) > 0 && q.responses[0].after <= offset {
		covered += q.responses[0].records
		q.responses = q.responses[1:]
	}
	if covered == 0 {
		return
	}
	gap := now.Sub(q.committedAt)
	if q.step > 0 { // one long gap is a stall, and several are a habit
		gap = min(gap, 2*q.gap+time.Second)
	}
	q.records -= covered
	q.committedAt, q.gap = now, gap
	q.step = max(covered, q.step*3/4)
}

// Full reports whether the client should get no records now.
func (q *Queue) Full(now time.Time) bool {
	return q.step > 0 && 2*q.records > 3*q.step && now.Sub(q.responses[0].at) > max(minPatience, q.gap*3/2) && now.Sub(q.sentAt) < trickle
}
