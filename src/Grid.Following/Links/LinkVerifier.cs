using Grid.Client.Contracts.Operator;
using Grid.Commands.Transactions;
using Grid.Formats.Queries;

namespace Grid.Following.Links;

/// <summary>Compares this cluster with the source of a link while both change, for <c>grid follow verify</c>. Single use.</summary>
/// <remarks>
/// A subclass reads the two sides in its source's protocol. This class reads each key that seems to differ again, so that the link's lag
/// is not taken for a difference, and writes the report. Its protected methods are thread-safe.
/// </remarks>
/// <typeparam name="TPair">A key with its state on both sides.</typeparam>
/// <param name="pausesMs">The pause before each further read of a key that seems to differ.</param>
/// <param name="time">The clock.</param>
internal abstract class LinkVerifier<TPair>(int[] pausesMs, TimeProvider time)
{
    private const int MaxDetails = 100;

    private readonly Lock _lock = new();
    private readonly List<string> _details = [];
    private long _compared;
    private long _different;

    protected TimeProvider Time => time;

    /// <summary>Whether a key that differs while it changes is reported as not compared.</summary>
    protected abstract bool ReportsChangingKeys { get; }

    public async Task<FollowComparison> RunAsync(CancellationToken cancellation)
    {
        await CompareAsync(cancellation).ConfigureAwait(false);
        return new FollowComparison(Math.Max(_compared, 0), _different, [.. _details]);
    }

    /// <summary>Reads all keys, and passes those that may differ to <see cref="SettleAsync"/>.</summary>
    protected abstract Task CompareAsync(CancellationToken cancellation);

    protected abstract byte[] KeyOf(TPair pair);

    /// <summary>Returns how the sides differ, such as "has another value", or null if they are equal.</summary>
    protected abstract string? Describe(TPair pair);

    /// <summary>Returns why the sides cannot be compared, such as "is too large", or null if they can.</summary>
    protected virtual string? FindObstacle(TPair pair) => null;

    /// <summary>Returns whether a write between two reads of a key can explain its difference.</summary>
    protected abstract bool HasChanged(TPair earlier, TPair later);

    protected void CountCompared(long keys) => Interlocked.Add(ref _compared, keys);

    protected void ReportDifference(string sentence)
    {
        Interlocked.Increment(ref _different);
        AddDetail(sentence);
    }

    /// <summary>Reads the keys that differ again, and reports those that differ every time without having changed.</summary>
    /// <param name="keyspace">The keyspace of the keys.</param>
    /// <param name="pairs">The first read.</param>
    /// <param name="reread">Reads keys on both sides. It can return other keys too.</param>
    /// <param name="cancellation">Ends the pauses.</param>
    protected async Task SettleAsync(
        string keyspace, IEnumerable<TPair> pairs, Func<byte[][], Task<List<TPair>>> reread, CancellationToken cancellation)
    {
        Dictionary<byte[], TPair> earlier = [];
        Dictionary<byte[], TPair> suspects = new(ByteOrder.Instance);
        foreach (TPair pair in pairs.Where(pair => Describe(pair) is not null))
            suspects[KeyOf(pair)] = pair;
        for (int attempt = 0; attempt < pausesMs.Length && suspects.Count > 0; attempt++)
        {
            // When the details are full, the sides are known to differ, and the pauses would only make the comparison slow.
            if (Interlocked.Read(ref _different) < MaxDetails)
                await Task.Delay(TimeSpan.FromMilliseconds(pausesMs[attempt]), time, cancellation).ConfigureAwait(false);
            earlier = suspects;
            suspects = KeepSuspects(keyspace, earlier, await reread([.. earlier.Keys]).ConfigureAwait(false));
        }

        foreach ((byte[] key, TPair pair) in suspects)
        {
            if (!HasChanged(earlier[key], pair))
                ReportDifference($"{NameOf(keyspace, key)} {Describe(pair)}.");
            else if (ReportsChangingKeys)
                Skip(keyspace, key, "kept changing");
        }
    }

    private static string NameOf(string keyspace, byte[] key) => $"Key '{CommandException.Quote(key)}' of keyspace '{keyspace}'";

    private Dictionary<byte[], TPair> KeepSuspects(string keyspace, Dictionary<byte[], TPair> earlier, List<TPair> pairs)
    {
        Dictionary<byte[], TPair> suspects = new(ByteOrder.Instance);
        foreach (TPair pair in pairs.Where(pair => earlier.ContainsKey(KeyOf(pair))))
        {
            if (FindObstacle(pair) is { } obstacle)
                Skip(keyspace, KeyOf(pair), obstacle);
            else if (Describe(pair) is not null)
                suspects[KeyOf(pair)] = pair;
        }

        return suspects;
    }

    private void Skip(string keyspace, byte[] key, string reason)
    {
        CountCompared(-1);
        AddDetail($"{NameOf(keyspace, key)} was not compared, because it {reason}.");
    }

    private void AddDetail(string sentence)
    {
        lock (_lock)
        {
            if (_details.Count < MaxDetails)
                _details.Add(sentence);
        }
    }
}
