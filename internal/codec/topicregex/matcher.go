package topicregex

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
)

// maxRemembered bounds the instructions in the states that a matcher remembers, and so its memory.
const maxRemembered = 1 << 20

// matcher runs a compiled regex over many names. Package regexp may visit every instruction for every character, and cannot be stopped.
// A matcher remembers each step from one set of instructions to the next, as a DFA that is built on demand, and counts its work.
type matcher struct {
	prog  *syntax.Prog
	steps int // instructions visited so far

	classes    map[rune]int   // characters that no instruction tells apart share a class
	signatures map[string]int // the classes, by the instructions that accept their characters
	states     map[string]*state
	remembered int
	start      *state

	visited []int // by instruction: the value of round when it was last visited
	round   int
	stack   []uint32
}

// state is a set of instructions that wait for the next character.
type state struct {
	pcs  []uint32
	last rune           // stands for the character before, as far as assertions can tell: edge, a word character or another
	next map[int]*state // by class
}

// edge stands for the character before and after a name.
const edge = -1

func newMatcher(prog *syntax.Prog) *matcher {
	m := &matcher{prog: prog, classes: map[rune]int{edge: edge}, signatures: map[string]int{}, visited: make([]int, len(prog.Inst))}
	m.forget()
	return m
}

func (m *matcher) forget() {
	m.states, m.remembered = map[string]*state{}, 0
	m.start = m.stateOf([]uint32{uint32(m.prog.Start)}, edge)
}

// matches reports whether the regex matches a whole name, which has no line feed.
func (m *matcher) matches(name string) bool {
	if m.remembered > maxRemembered {
		m.forget()
	}
	s := m.start
	for _, c := range name {
		if s = m.after(s, c); len(s.pcs) == 0 {
			return false
		}
	}
	return len(m.after(s, edge).pcs) > 0
}

func (m *matcher) after(s *state, c rune) *state {
	class := m.classOf(c)
	if s.next[class] == nil {
		s.next[class] = m.stateOf(m.step(s, c), kindOf(c))
	}
	return s.next[class]
}

func kindOf(c rune) rune {
	if syntax.IsWordChar(c) {
		return 'a'
	}
	return '-'
}

// step returns the instructions that follow those which accept a character. Only the end of the regex accepts the edge.
func (m *matcher) step(s *state, c rune) (pcs []uint32) {
	m.round++
	holds := syntax.EmptyOpContext(s.last, c)
	for m.stack = append(m.stack[:0], s.pcs...); len(m.stack) > 0; m.steps++ {
		pc := m.stack[len(m.stack)-1]
		m.stack = m.stack[:len(m.stack)-1]
		if m.visited[pc] == m.round {
			continue
		}
		m.visited[pc] = m.round
		switch inst := &m.prog.Inst[pc]; {
		case inst.Op == syntax.InstAlt || inst.Op == syntax.InstAltMatch:
			m.stack = append(m.stack, inst.Out, inst.Arg)
		case inst.Op == syntax.InstNop || inst.Op == syntax.InstCapture || inst.Op == syntax.InstEmptyWidth && syntax.EmptyOp(inst.Arg)&^holds == 0:
			m.stack = append(m.stack, inst.Out)
		case accepts(inst, c):
			pcs = append(pcs, inst.Out)
		}
	}
	slices.Sort(pcs)
	return slices.Compact(pcs)
}

func accepts(inst *syntax.Inst, c rune) bool {
	if c == edge {
		return inst.Op == syntax.InstMatch
	}
	return len(inst.Rune) > 0 && inst.MatchRune(c)
}

func (m *matcher) classOf(c rune) int {
	class, known := m.classes[c]
	if known {
		return class
	}
	signature := make([]byte, 1+len(m.prog.Inst)/8, 2+len(m.prog.Inst)/8)
	for pc := range m.prog.Inst {
		if accepts(&m.prog.Inst[pc], c) {
			signature[pc/8] |= 1 << (pc % 8)
		}
	}
	signature = append(signature, byte(kindOf(c)))
	if class, known = m.signatures[string(signature)]; !known {
		class = len(m.signatures)
		m.signatures[string(signature)] = class
	}
	m.classes[c] = class
	return class
}

func (m *matcher) stateOf(pcs []uint32, last rune) *state {
	key := append(make([]byte, 0, 1+4*len(pcs)), byte(last))
	for _, pc := range pcs {
		key = binary.BigEndian.AppendUint32(key, pc)
	}
	s := m.states[string(key)]
	if s == nil {
		const overhead = 32 // of a state, in instructions
		s = &state{pcs: pcs, last: last, next: map[int]*state{}}
		m.states[string(key)] = s
		m.remembered += len(pcs) + overhead
	}
	return s
}
