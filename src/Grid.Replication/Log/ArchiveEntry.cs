namespace Grid.Replication.Log;

/// <summary>The location of an archived <see cref="LogChunk"/>.</summary>
/// <param name="File">The file's name, or null if the chunk is not archived.</param>
/// <param name="Position">The chunk's position in the file.</param>
/// <param name="Checksum">The XxHash3 of the chunk's mutations.</param>
internal readonly record struct ArchiveEntry(string? File, long Position, ulong Checksum);
