using Grid.Cluster.Tests.Replication;
using Grid.Cluster.Tests.Server;
using Grid.Resp.Commands;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>Scripts that travel by hash run once and in the order of their connection, also on silos that must fetch them.</summary>
public sealed class ScriptByHashTests
{
    private const int Keys = 12;

    [Fact]
    public async Task A_pipeline_keeps_its_order_while_silos_fetch_its_scripts()
    {
        await using GridCluster cluster = await GridCluster.StartAsync(3, static options =>
        {
            GridCluster.Small(4)(options);
            options.RespPort = Ports.Free(1)[0];
        });
        await cluster.UntilHealthyAsync(copies: 2);
        using RespClient client = await RespClient.ConnectAsync(cluster.SettingsOf(cluster.Silos[0]).Current.RespPort);

        // Each key has a script of its own, so every call on another silo needs a fetch.
        string[] shas = new string[Keys];
        for (int key = 0; key < Keys; key++)
        {
            string script = $"return redis.call('append', KEYS[1], ARGV[1]) -- {key}".PadRight(ScriptLoading.MinHashedBytes, '-');
            shas[key] = await client.CallAsync($"SCRIPT LOAD \"{script}\"");
        }

        string[] pipeline = [.. shas.SelectMany(static (sha, key) =>
            (string[])[$"EVALSHA {sha} 1 k{key} a", $"APPEND k{key} b", $"EVALSHA {sha} 2 k{key} other c", $"GET k{key}"])];
        Assert.Equal(string.Join(';', Enumerable.Repeat("1;2;3;abc", Keys)), await client.CallAsync(pipeline));

        // The shards of the lost silo move to silos that have never run their scripts.
        await cluster.KillAsync(cluster.Silos[1]);
        await cluster.UntilHealthyAsync(copies: 2);
        string[] reads = [.. Enumerable.Range(0, Keys).Select(static key => $"GET k{key}")];
        await Until.AnswersAsync("every shard has a primary", async () => (await client.CallAsync(reads)).Split(';').All("abc".Equals));
        Assert.Equal(string.Join(';', Enumerable.Repeat("4;5;6;abcabc", Keys)), await client.CallAsync(pipeline));
    }
}
