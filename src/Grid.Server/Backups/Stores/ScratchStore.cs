using System.Collections.Concurrent;
using Grid.Server.Transfer;

namespace Grid.Server.Backups.Stores;

/// <summary>Keeps downloaded files without names in the temporary directory, so that even a killed restore leaves no data there.</summary>
internal sealed class ScratchStore : IBackupStore
{
    private readonly ConcurrentDictionary<string, Stream> _files = new();

    public bool IsLocal => true;

    public Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation) =>
        Task.FromResult<IReadOnlyList<string>>([.. _files.Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))]);

    public Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        Stream file = _files.GetValueOrDefault(name) ?? throw new FileNotFoundException($"{name} was not downloaded.");
        file.Position = offset;
        return Task.FromResult(file.ReadAtLeast(buffer.Span, buffer.Length, throwOnEndOfStream: false));
    }

    public async Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation)
    {
        Stream file = _files.GetOrAdd(name, static _ => ScratchFile.CreateUnbuffered());
        file.SetLength(0);
        await foreach (ArraySegment<byte> part in parts.WithCancellation(cancellation))
            await file.WriteAsync(part, cancellation);
    }

    public Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation) => throw new NotSupportedException();

    public Task DeleteAsync(IReadOnlyCollection<string> names, CancellationToken cancellation) => throw new NotSupportedException();

    public void Dispose()
    {
        foreach (Stream file in _files.Values)
            file.Dispose();
    }
}
