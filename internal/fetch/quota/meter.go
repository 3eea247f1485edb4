package quota

import "time"

const (
	// windowSeconds is the number of whole seconds over which a rate is measured, in addition to the current one. It corresponds to
	// Kafka's defaults of quota.window.num (11) and quota.window.size.seconds (1).
	windowSeconds = 10
	samples       = windowSeconds + 1

	// MaxThrottle bounds the throttle time of one response.
	MaxThrottle = samples * time.Second
)

// meter measures the bytes of the clients that share a quota. Times are durations since any fixed moment, and do not decrease.
type meter struct {
	bytes  [samples]int64 // by second, modulo samples
	second int64          // of the newest sample
	// repaid is when a response that exceeded the whole window's allowance has been paid for.
	repaid time.Duration
}

func (m *meter) advance(now time.Duration) {
	second := int64(now / time.Second)
	for s := max(m.second, second-samples) + 1; s <= second; s++ {
		m.bytes[s%samples] = 0
	}
	m.second = second
}

// wait returns how long it takes until n more bytes keep the rate. A batch that is larger than the window's allowance waits for an
// empty window; a broker would never send it.
func (m *meter) wait(rate float64, n int, now time.Duration) time.Duration {
	m.advance(now)
	sum := min(float64(n), rate*windowSeconds)
	for _, b := range m.bytes {
		sum += float64(b)
	}
	second := m.second
	for ; second < m.second+samples && sum/rate >= samples; second++ {
		sum -= float64(m.bytes[(second+1)%samples]) // the oldest sample leaves the window
	}
	at := time.Duration(second)*time.Second + duration(max(sum/rate-windowSeconds, 0))
	return min(max(at, m.repaid, now)-now, MaxThrottle)
}

func (m *meter) record(rate float64, n int, now time.Duration) {
	m.advance(now)
	m.bytes[m.second%samples] += int64(n)
	if float64(n) > rate*windowSeconds {
		m.repaid = now + duration(float64(n)/rate)
	}
}

// idle reports whether the meter is as good as new.
func (m *meter) idle(now time.Duration) bool {
	return int64(now/time.Second)-m.second >= samples && now >= m.repaid
}

// duration converts seconds, up to an hour: a tiny rate must neither overflow nor block its clients long after it was raised.
func duration(seconds float64) time.Duration {
	return time.Duration(min(seconds, 3600) * float64(time.Second))
}
