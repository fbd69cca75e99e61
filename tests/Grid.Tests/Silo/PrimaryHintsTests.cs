using Grid.Silo.Shards;
using Grid.Tests.Scale;
using Microsoft.Extensions.Time.Testing;
using Orleans.Runtime.GrainDirectory;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the hints that direct calls during a handover.</summary>
public sealed class PrimaryHintsTests
{
    [Fact]
    public void A_hint_evicts_the_cached_location_and_soon_yields_to_the_reports()
    {
        List<(string Method, object? Grain)> calls = [];
        IGrainDirectoryCache cache = NamedCalls.Of<IGrainDirectoryCache>((method, arguments) =>
        {
            calls.Add((method, arguments[0]));
            return true;
        });
        FakeTimeProvider time = new();
        PrimaryHints hints = new(cache, time);

        hints.Note(3, "b");
        Assert.Equal((nameof(cache.Remove), ShardDirectory.IdOf(3)), Assert.Single(calls));
        Assert.Equal("b", hints.Find(3));
        Assert.Null(hints.Find(4));

        time.Advance(TimeSpan.FromSeconds(1));
        Assert.Null(hints.Find(3));
    }
}
