// Package users tests what users can do on a mount, mostly without a key, and how they undo accidents.
package users
