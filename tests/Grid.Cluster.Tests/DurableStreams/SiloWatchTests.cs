using System.Text;
using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.DurableStreams.Delivery;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.DurableStreams;

/// <summary>Tests how a silo waits for another one's claim.</summary>
public sealed class SiloWatchTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_rival_that_keeps_renewing_its_claim_cannot_hold_up_a_silo_forever()
    {
        IGrid grid = EmbeddedHost.GridOf(silo.Host);
        IKeyspace<string, byte[]> values = grid.GetKeyspace<string, byte[]>("claims");
        ClaimKey key = new(values, "{a}:owner", grid.GetKeyspace("claims").GetStream<byte[]>("{a}:log"));
        SiloAddress rival = silo.Host.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        SiloAddress self = SiloAddress.New(rival.Endpoint.Address, port: 1, generation: 1);
        SiloWatch watch = new(self, silo.Host.Services.GetRequiredService<IClusterMembershipService>());
        await RenewAsync();

        Task<(ulong Claim, bool WasReleased)> claiming = watch.ClaimAsync(key, TimeSpan.FromMilliseconds(500), Token);
        await Until.AnswersAsync("the silo has claimed the key", async () =>
        {
            await RenewAsync();
            return claiming.IsCompleted;
        });

        Assert.False((await claiming).WasReleased);

        async Task RenewAsync() =>
            await values.SetAsync("{a}:owner", Encoding.UTF8.GetBytes(rival.ToParsableString()), cancellationToken: Token);
    }
}
