namespace Grid.Server.Backups.Stores;

/// <summary>A flat collection of files: a directory, or a prefix in object storage.</summary>
/// <remarks>
/// A file becomes visible only when it is complete, and is durable when its write returns. A write that fails may still have succeeded.
/// All failures are reported as <see cref="IOException"/>. Thread-safe for different files.
/// </remarks>
internal interface IBackupStore : IDisposable
{
    /// <summary>The minimum size of each part of a file except the last.</summary>
    const int PartBytes = 8 << 20;

    /// <summary>Whether the store is a directory, where reads are cheap and a lock excludes other writers.</summary>
    bool IsLocal { get; }

    /// <summary>Returns the names that start with a prefix, in any order.</summary>
    Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation);

    /// <summary>Fills a buffer from an offset, and returns the number of bytes, which is smaller only at the end of the file.</summary>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation);

    /// <summary>Creates or replaces a file. There is at least one part, and each is valid until the next is requested.</summary>
    Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation);

    /// <summary>Creates a file, or returns false if it exists. Of several concurrent calls, at most one succeeds.</summary>
    Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation);

    /// <summary>Durably deletes those of the files that exist.</summary>
    Task DeleteAsync(IReadOnlyCollection<string> names, CancellationToken cancellation);
}

/// <summary>A request to object storage failed. Unlike a disk error, that says nothing about the state of the file.</summary>
internal sealed class StoreRequestException(string message, Exception cause) : IOException(message, cause)
{
    /// <summary>Whether the store has rejected the request, as for a missing permission, so that a retry would not help.</summary>
    public bool IsRefusal { get; init; }
}
