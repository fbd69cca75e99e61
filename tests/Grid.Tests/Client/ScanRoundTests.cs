using Grid.Client;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how many shards a scan reads together.</summary>
public sealed class ScanRoundTests
{
    private const int Shards = 64;
    private const int Keys = 1000;

    private readonly SimulatedCluster _cluster = new(seed: 1, Shards);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace<int, byte[]> Entries => _cluster.Grid.GetKeyspace<int, byte[]>("k");

    [Fact]
    public void A_scan_of_a_few_entries_reads_many_shards_together()
    {
        (int requests, int mostAhead) = Scan(default);
        Assert.Equal((Shards, 32), (requests, mostAhead));
    }

    [Fact]
    public void A_scan_of_full_pages_reads_one_page_ahead()
    {
        (int requests, int mostAhead) = Scan(new ScanOptions { PageEntries = 4, PageBytes = 1024 });
        Assert.InRange(requests, Keys / 4, Keys);
        Assert.Equal(1, mostAhead);
    }

    /// <summary>Returns the number of requests, and the most that were sent while the caller held one entry.</summary>
    private (int Requests, int MostAhead) Scan(ScanOptions options)
    {
        byte[] value = new byte[250];
        for (int key = 0; key < Keys; key++)
            _cluster.Get(Entries.SetAsync(key, value));
        int before = _cluster.Calls, mostAhead = 0;
        List<int> keys = [];
        IAsyncEnumerator<ScanEntry<int, byte[]>> scan = Entries.ScanAsync(options).GetAsyncEnumerator(Token);
        for (int sent = before; _cluster.Get(scan.MoveNextAsync()); sent = _cluster.Calls)
        {
            _cluster.Run(10);
            mostAhead = keys.Count == 0 ? 0 : Math.Max(mostAhead, _cluster.Calls - sent);
            keys.Add(scan.Current.Key);
        }

        Assert.Equal(Enumerable.Range(0, Keys), keys.Order());
        return (_cluster.Calls - before, mostAhead);
    }
}
