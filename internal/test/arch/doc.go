// Package arch holds no code: its tests keep the structure of the project. They check which package may import which, that
// the pure packages stay pure, that packages and types stay small, that each package says what it is for, and that
// links to the documentation lead somewhere.
package arch
