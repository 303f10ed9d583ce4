package compress

// Dictionary exposes the dictionary.
const Dictionary = dictionary
