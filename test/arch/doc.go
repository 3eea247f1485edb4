// Package arch holds no code: its tests keep the structure of the project. They check that imports go one way, that the pure
// packages stay pure, that each package says what it is for, and that links to the documentation lead somewhere.
package arch
