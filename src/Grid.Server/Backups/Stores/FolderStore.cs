using Grid.Replication.Disk;

namespace Grid.Server.Backups.Stores;

/// <summary>Stores backups in a directory. A file is written under a temporary name, flushed and then renamed.</summary>
/// <param name="folder">The directory, which is disposed with the store. A writer must hold its lock.</param>
internal sealed class FolderStore(IDiskFolder folder) : IBackupStore
{
    /// <summary>The suffix of a file that is being written.</summary>
    public const string TemporarySuffix = ".tmp";

    public bool IsLocal => true;

    public Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation) =>
        Task.FromResult<IReadOnlyList<string>>([.. folder.List().Where(name => name.StartsWith(prefix, StringComparison.Ordinal))]);

    public Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        using Stream file = folder.OpenRead(name);
        file.Position = offset;
        return Task.FromResult(file.ReadAtLeast(buffer.Span, buffer.Length, throwOnEndOfStream: false));
    }

    public async Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation)
    {
        string temporary = name + TemporarySuffix;
        folder.Delete(temporary);
        using IDiskFile file = folder.Create(temporary);
        await foreach (ArraySegment<byte> part in parts.WithCancellation(cancellation))
            file.Append(part);
        file.Flush();
        folder.Rename(temporary, name);
        folder.Flush();
    }

    public async Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation)
    {
        try
        {
            await folder.OpenRead(name).DisposeAsync();

            // The file can be from an attempt that failed between the rename and the flush.
            folder.Flush();
            return false;
        }
        catch (FileNotFoundException)
        {
            await WriteAsync(name, AsyncEnumerable.Repeat(new ArraySegment<byte>(content), 1), cancellation);
            return true;
        }
    }

    public Task DeleteAsync(IReadOnlyCollection<string> names, CancellationToken cancellation)
    {
        foreach (string name in names)
            folder.Delete(name);
        folder.Flush();
        return Task.CompletedTask;
    }

    public void Dispose() => (folder as IDisposable)?.Dispose();
}
