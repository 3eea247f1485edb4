// Package build tells the packages of the group machine which build tags are set.
package build
