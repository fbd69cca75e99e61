using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Reads that send no message.</summary>
public sealed class LocalReads(RunningGrid running)
{
    [Fact]
    public async Task A_client_reads_from_its_own_memory()
    {
        IGrid grid = running.Grid;
        await grid.GetKeyspace<string, decimal>("prices").SetAsync("tea", 4.20m);

        #region local-reads
        // Read from this process's memory if that is at most 200 ms stale. Otherwise, read from the primary.
        KeyspaceOptions local = new() { ReadMode = ReadMode.Local, MaxStaleness = TimeSpan.FromMilliseconds(200) };
        IKeyspace<string, decimal> prices = grid.GetKeyspace<string, decimal>("prices", local);
        decimal price = (await prices.GetAsync("tea")).OrElse(0);
        #endregion

        Assert.Equal(4.20m, price);
    }

    [Fact]
    public async Task A_leased_read_follows_a_write()
    {
        IGrid grid = running.Grid;

        #region leased-cache
        await grid.ConfigureKeyspaceAsync("catalog", new KeyspaceSettings { LeasedCache = true });

        IKeyspace<string, decimal> catalog = grid.GetKeyspace<string, decimal>("catalog");
        await catalog.SetAsync("tea", 4.20m);
        decimal before = (await catalog.GetAsync("tea")).Value;             // Repeated reads come from this process's memory.
        await catalog.SetAsync("tea", 4.50m);                               // Returns when every process has dropped the key.
        decimal after = (await catalog.GetAsync("tea")).Value;              // 4.50, in every process.
        #endregion

        Assert.Equal((4.20m, 4.50m), (before, after));
    }
}
