package wire

// DirTimesVersion is the first protocol version in which a directory keeps the times that write-behind has reported.
const DirTimesVersion = 13
