using System.Diagnostics.CodeAnalysis;
using Grid.Client.Operations;
using Grid.Client.Pipelines;

namespace Grid.Client.Keyspaces;

/// <summary>Requests the pages of a scan before they are needed, and returns them shard by shard. Not thread-safe.</summary>
/// <remarks>
/// A round requests the first pages of several shards together, so a scan with few results needs few round trips. The number of shards
/// doubles after a round that has filled less than half a page, and returns to one after a round that has filled more than a page.
/// </remarks>
[SuppressMessage("Reliability", "CA2012", Justification = "Each page is awaited at most once, through Next.")]
internal sealed class ScanPages(KeyspaceCalls calls, ScanOptions scan, CallSettings settings, CancellationToken token)
{
    private const int MaxRoundShards = 32;

    private readonly Queue<ValueTask<byte[]>> _firstPages = new();
    private int _end;
    private int _roundShards;
    private long _roundBytes;

    /// <summary>The shards of the cluster on which the scan has started.</summary>
    public ShardPipeline[] Shards { get; private set; } = [];

    /// <summary>The shard of <see cref="Next"/>.</summary>
    public int Shard { get; private set; }

    /// <summary>Whether the last shard has returned its last page.</summary>
    public bool IsDone => Shard == _end;

    /// <summary>The next page, which can be awaited once.</summary>
    public ValueTask<byte[]> Next { get; private set; }

    /// <summary>Starts at the first of the client's current shards that can have a key, and abandons any earlier requests.</summary>
    /// <param name="home">The home shard of the keyspace, as for <see cref="Scan.RangeOf"/>.</param>
    public void Start(int home)
    {
        Shards = calls.Dispatcher.Shards;
        (Shard, _end) = Scan.RangeOf(home, scan.Prefix.Span, Shards.Length);
        _firstPages.Clear();
        StartRound(1);
    }

    /// <summary>Moves on from a page.</summary>
    /// <param name="bytes">The size of the page.</param>
    /// <param name="cursor">The cursor for the next page of its shard, or null if there is none.</param>
    public void Advance(int bytes, ulong? cursor)
    {
        _roundBytes += bytes;
        if (cursor is { } position)
        {
            Next = Request(Shard, position);
            return;
        }

        Shard++;
        if (_firstPages.Count > 0)
            Next = _firstPages.Dequeue();
        else if (!IsDone)
            StartRound(_roundBytes > scan.PageBytes ? 1 : _roundBytes < scan.PageBytes / 2 ? 2 * _roundShards : _roundShards);
    }

    private void StartRound(int shards)
    {
        _roundShards = Math.Min(Math.Min(shards, MaxRoundShards), _end - Shard);
        _roundBytes = 0;
        for (int i = 0; i < _roundShards; i++)
            _firstPages.Enqueue(Request(Shard + i, cursor: 0));
        Next = _firstPages.Dequeue();
    }

    private ValueTask<byte[]> Request(int shard, ulong cursor) =>
        calls.ScanPage(Shards[shard], cursor, scan, scan.PageEntries, scan.PageBytes, Readers.Page, settings, token);
}
