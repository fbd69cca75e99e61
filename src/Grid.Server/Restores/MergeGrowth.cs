using System.Collections.Concurrent;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Collections;
using Grid.Server.Backups;
using Grid.Server.Transfer;

namespace Grid.Server.Restores;

/// <summary>Measures by how many bytes a backup's entries would grow keyspaces that keep their other entries. Thread-safe.</summary>
/// <remarks>A collection counts with its first piece if it is absent, and otherwise not at all.</remarks>
internal sealed class MergeGrowth(IGrid grid, IEnumerable<string> keyspaces, RestoreMode mode, CancellationToken cancellation)
    : IBackupHandler
{
    private const int MaxReadsInFlight = 256;

    private readonly Dictionary<string, IKeyspace> _keyspaces = keyspaces.ToDictionary(static name => name, name => grid.GetKeyspace(name));
    private readonly ConcurrentQueue<Task> _reads = new();
    private long _bytes;

    public void OnString(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) =>
        _reads.Enqueue(AddAsync(_keyspaces[keyspace], key.ToArray(), value.Length, isString: true));

    public void OnPiece(string keyspace, in CollectionPiece piece)
    {
        if (piece.IsFirst)
            _reads.Enqueue(AddAsync(_keyspaces[keyspace], piece.Key.ToArray(), piece.Items.Length, isString: false));
    }

    public async ValueTask DrainAsync()
    {
        while (_reads.Count > MaxReadsInFlight && _reads.TryDequeue(out Task? oldest))
            await oldest;
    }

    /// <summary>Returns the growth, which is negative if the backup's values are smaller.</summary>
    public async Task<long> CompleteAsync()
    {
        await Task.WhenAll(_reads);
        return _bytes;
    }

    private async Task AddAsync(IKeyspace keyspace, byte[] key, int valueBytes, bool isString)
    {
        long growth = await RestoreRetry.RunAsync(_ => MeasureAsync(keyspace, key, valueBytes, isString), cancellation);
        Interlocked.Add(ref _bytes, growth);
    }

    private async Task<long> MeasureAsync(IKeyspace keyspace, byte[] key, int valueBytes, bool isString)
    {
        if (!await keyspace.ExistsAsync(key, default, cancellation))
            return key.Length + valueBytes;
        if (mode == RestoreMode.Missing || !isString)
            return 0;
        try
        {
            return valueBytes - ((await keyspace.GetEntryAsync(key, default, cancellation)).Value?.Length ?? 0);
        }
        catch (GridWrongTypeException)
        {
            return 0;
        }
    }
}
