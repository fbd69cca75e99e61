using Grid.Storage;
using Grid.Tests.Disk.Simulated;
using Xunit;

namespace Grid.Tests.Disk;

/// <summary>
/// Checks that under any disk fault, recovery returns all data reported as persisted, and only states that a copy really had.
/// </summary>
public sealed class JournalSimulationTests
{
    /// <summary>The rarest mutant is detected after 75 seeds.</summary>
    private const int RandomSeeds = 100;

    [Fact]
    public void Persisted_data_is_recovered_and_never_partially()
    {
        PagePool pages = new();
        Seeds.Run(RandomSeeds, seed => JournalRun.Run(seed, pages));
        Assert.Equal(0, pages.RentedBytes);
    }
}
