using System.Collections.Concurrent;
using Grid.Server.Backups.Stores;

namespace Grid.Tests.Server.Backups;

/// <summary>Object storage in memory, with faults.</summary>
internal sealed class MemoryStore : IBackupStore
{
    public ConcurrentDictionary<string, byte[]> Files { get; } = new();

    public bool IsLocal { get; init; }

    /// <summary>Runs before each call takes effect. It can delay the call or make it fail.</summary>
    public Func<Task> BeforeCall { get; set; } = static () => Task.CompletedTask;

    /// <summary>Whether a successful creation reports that the file exists, as when an SDK retries after a lost reply.</summary>
    public bool LosesReplies { get; set; }

    public async Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation)
    {
        await BeforeCall();
        return [.. Files.Keys.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))];
    }

    public async Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation)
    {
        await BeforeCall();
        byte[] file = Files.GetValueOrDefault(name) ?? throw new FileNotFoundException(name);
        int count = Math.Min(buffer.Length, file.Length - (int)offset);
        file.AsMemory((int)offset, count).CopyTo(buffer);
        return count;
    }

    public async Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation)
    {
        List<byte> content = [];
        await foreach (ArraySegment<byte> part in parts.WithCancellation(cancellation))
            content.AddRange(part);
        await BeforeCall();
        Files[name] = [.. content];
    }

    public async Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation)
    {
        await BeforeCall();
        return Files.TryAdd(name, content) && !LosesReplies;
    }

    public async Task DeleteAsync(IReadOnlyCollection<string> names, CancellationToken cancellation)
    {
        await BeforeCall();
        foreach (string name in names)
            Files.TryRemove(name, out _);
    }

    public void Dispose()
    {
    }
}
