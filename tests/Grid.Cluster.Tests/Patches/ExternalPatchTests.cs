using Grid.Client;
using Grid.Cluster.Tests.Embedding;
using Grid.Cluster.Tests.LeasedCaches;
using Grid.Cluster.Tests.ReplicaReads;
using Xunit;

namespace Grid.Cluster.Tests.Patches;

/// <summary>Tests the patches of external clients on a cluster with TLS and users.</summary>
[Collection(SharedZonedSilos.Name)]
public sealed class ExternalPatchTests(ZonedSilos silos)
{
    private IGrid Grid => EmbeddedHost.GridOf(silos.Writer);

    [Fact]
    public async Task A_patch_needs_the_permissions_to_read_and_to_write()
    {
        await silos.SetUserAsync("patcher", isNew: true, "patch-read=read", "patch-write=write", "patch-both=read,write");
        IGrid client = await silos.ConnectAsync(zone: null, "patcher");
        foreach (string name in (string[])["patch-read", "patch-write", "patch-both"])
        {
            await Grid.GetKeyspace<int, Article>(name).SetAsync(1, new Article("a", 0));
            IKeyspace<int, Article> articles = client.GetKeyspace<int, Article>(name);
            GridBatch batch = new();
            batch.Patch(articles, 1, Restock);
            Exception?[] errors =
            [
                await Record.ExceptionAsync(async () => await articles.PatchAsync(1, Restock)),
                await Record.ExceptionAsync(async () => await batch.ExecuteAsync()),
            ];

            bool isAllowed = name == "patch-both";
            Assert.All(errors, error => Assert.Equal(isAllowed ? null : typeof(GridAccessDeniedException), error?.GetType()));
            Assert.Equal(isAllowed ? 2 : 0, (await Grid.GetKeyspace<int, Article>(name).GetAsync(1)).Value!.Stock);
        }
    }

    [Fact]
    public async Task A_leased_cache_reflects_the_patches_of_its_own_client_and_of_others()
    {
        const string Name = "patch-leased";
        await Grid.ConfigureKeyspaceAsync(Name, new KeyspaceSettings { LeasedCache = true });
        await Grid.GetKeyspace<int, Article>(Name).SetAsync(1, new Article("a", 0));
        IGrid client = await silos.ConnectAsync(zone: null);
        foreach ((int earlier, IGrid writer) in ((IGrid[])[Grid, client]).Index())
        {
            await LeasedCacheTests.UntilCachedAsync(client.GetKeyspace<int, string>(Name), 1);
            await writer.GetKeyspace<int, Article>(Name).PatchAsync(1, Restock);
            Assert.Equal(earlier + 1, (await client.GetKeyspace<int, Article>(Name).GetAsync(1)).Value!.Stock);
        }

        await Grid.ConfigureKeyspaceAsync(Name, null);
    }

    private static void Restock(GridPatch<Article> patch) => patch.Increment(a => a.Stock, 1);
}
