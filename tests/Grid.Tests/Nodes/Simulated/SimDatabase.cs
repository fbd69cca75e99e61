using System.Text;
using Grid.Node.Stores;
using Grid.Replication.Stores;
using Grid.Tests.Simulation;

namespace Grid.Tests.Nodes.Simulated;

/// <summary>
/// A database with fences that is slow, goes down, fails before and after a commit, and commits batches long after their timeout, or twice.
/// It ignores cancellation.
/// </summary>
internal sealed class SimDatabase(World world) : IRowStore
{
    public const int TimeoutMs = 150;

    /// <summary>Ends the values that violate a constraint while faults are enabled.</summary>
    public const string InvalidSuffix = "!";

    private const int MaxLateUs = 1_800_000;

    private readonly Dictionary<int, (long Epoch, long Number)> _fences = [];
    private long _downUntilMs;

    public Dictionary<string, string> Rows { get; } = [];

    /// <summary>Receives the shard and the keys of each committed batch.</summary>
    public Action<int, string[]>? OnCommitted { get; set; }

    /// <summary>Gives a shard the fence of an earlier cluster whose clock was ahead.</summary>
    public void InheritFence(int shard) => _fences[shard] = (2 * World.UnixEpochMs, 1);

    public Task<LoadedRow[]> LoadAsync(byte[][] keys, CancellationToken cancellation)
    {
        world.Count("StoreLoad");
        return Call(() => Array.ConvertAll(
            keys, key =>
                new LoadedRow(Rows.TryGetValue(Encoding.UTF8.GetString(key), out string? value) ? Encoding.UTF8.GetBytes(value) : null)));
    }

    public Task<SaveResult> SaveAsync(StoreBatch batch, CancellationToken cancellation)
    {
        if (world.Happens(0.1))
            world.After(world.Random.Below(MaxLateUs), null, () => Commit(batch));
        return Call(() => Commit(batch));
    }

    private Task<T> Call<T>(Func<T> execute)
    {
        if (world.Happens(0.002))
        {
            world.Count("StoreOutage");
            _downUntilMs = world.NowMs + world.Random.Below(500);
        }

        TaskCompletionSource<T> response = new();
        world.After(NextDelayUs(), null, () =>
        {
            bool failsBefore = world.Happens(0.03) || (world.Chaos && world.NowMs < _downUntilMs);
            T? result = failsBefore ? default : execute();
            bool fails = failsBefore || world.Happens(0.03);
            world.After(NextDelayUs(), null, () =>
            {
                if (fails)
                    response.SetException(new IOException("The connection was reset."));
                else
                    response.SetResult(result!);
            });
        });
        return response.Task;
    }

    private int NextDelayUs() => world.Random.Below(world.Happens(0.02) ? MaxLateUs : world.Happens(0.2) ? 100_000 : 3000);

    private SaveResult Commit(StoreBatch batch)
    {
        (long Epoch, long Number) fence = _fences.GetValueOrDefault(batch.Shard);
        if ((batch.Epoch, batch.Number).CompareTo(fence) <= 0)
        {
            world.Count(batch.Epoch < fence.Epoch ? "StoreFencedEpoch" : "StoreFencedBatch");
            return new SaveResult(SaveOutcome.Fenced, "The fence is too low.", fence.Epoch);
        }

        (string Key, string? Value)[] rows =
            [.. batch.Changes.Select(static row =>
                (Encoding.UTF8.GetString(row.Key), row.Value is null ? null : Encoding.UTF8.GetString(row.Value)))];
        if (rows.DistinctBy(static row => row.Key).Count() < rows.Length)
            world.Fail("A batch has a key twice.");
        if (world.Chaos && Array.Exists(rows, static row => row.Value?.EndsWith(InvalidSuffix, StringComparison.Ordinal) is true))
        {
            world.Count("StoreRejected");
            return new SaveResult(SaveOutcome.Rejected, "A value violates a constraint.");
        }

        world.Count("StoreCommitted");
        _fences[batch.Shard] = (batch.Epoch, batch.Number);
        foreach ((string key, string? value) in rows)
        {
            if (value is null)
                Rows.Remove(key);
            else
                Rows[key] = value;
        }

        OnCommitted?.Invoke(batch.Shard, [.. rows.Select(static row => row.Key)]);
        return new SaveResult(SaveOutcome.Stored);
    }
}
