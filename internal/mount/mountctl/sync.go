package mountctl

// Sync is the request of "eggs sync", without data: wait for the changes that write-behind has acknowledged. It fails
// with EIO if the user has lost one since her last Sync, whatever other calls have reported. Root is told of all users'
// losses.
const Sync = 'E'<<8 | 'S'
