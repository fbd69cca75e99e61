using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Cluster.Tests.Embedding;
using Grid.Replication.HotKeys;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Cluster.Tests.Security;

/// <content>Tests the report of hot and large keys.</content>
public sealed partial class UserTests
{
    [Fact]
    public async Task The_names_of_hot_and_large_keys_need_the_scan_permission()
    {
        await AddAsync("boss", "*=all", "boss's");
        UserRecord viewer = new() { Name = "viewer", Password = CheapHash.Of("viewer's"), Grants = ["open=scan", "*=read,view"] };
        await ChangeAsync(viewer, isNew: true);
        using IHost host = await StartOrleansClientAsync("Security:User=viewer", "Security:UserPassword=viewer's");
        IGrainFactory grains = host.Services.GetRequiredService<IGrainFactory>();
        KeyActivity activity = null!;

        // A new primary has no samples, so each attempt uses the keys again.
        await Until.AnswersAsync("the keys are reported", async () =>
        {
            await Task.WhenAll(UseAsync("open"), UseAsync("vault"));
            IReadOnlyList<SiloSamples> silos = [];
            await Record.ExceptionAsync(async () => silos = await grains.GetGrain<IGridOperatorGrain>(0).GetSamplesAsync(null));
            activity = KeyActivity.Merge(silos.Select(static silo => silo.Activity));
            return activity is { HotKeys.Length: 2, LargeKeys.Length: 2 };
        });

        Assert.Equal(["open/hot", "vault/"], activity.HotKeys.Select(static hot => $"{hot.Key.Keyspace}/{hot.Key.Text}").Order());
        Assert.Equal(["open/large", "vault/"], activity.LargeKeys.Select(static large => $"{large.Key.Keyspace}/{large.Key.Text}").Order());

        async Task UseAsync(string name)
        {
            IKeyspace<string, string> keyspace = EmbeddedHost.GridOf(_first).GetKeyspace<string, string>(name);
            CallOptions options = new() { Timeout = Until.Limit };
            await keyspace.SetAsync("large", new string('v', LargeKeys.MinBytes), options: options, cancellationToken: Token);
            await Task.WhenAll(Enumerable.Range(0, 10 * KeySampler.UsesPerSample)
                .Select(_ => keyspace.GetAsync("hot", options: options, cancellationToken: Token).AsTask()));
        }
    }
}
