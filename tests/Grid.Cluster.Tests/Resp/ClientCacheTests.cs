using System.Globalization;
using System.Net;
using Grid.Cluster.Tests.Replication;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Differential;
using Xunit;

namespace Grid.Cluster.Tests.Resp;

/// <summary>The invalidations of client-side caches on three silos.</summary>
[Collection(SharedSilos.Name)]
public sealed class ClientCacheTests(StableSilos live)
{
    private const int Rounds = 40;

    [Theory]
    [InlineData("ON", "SET")]
    [InlineData("ON NOLOOP", "SET")]
    [InlineData("ON BCAST PREFIX cached:counter", "SET")]
    [InlineData("ON", "MSET")]
    public async Task No_increment_of_a_cached_counter_under_a_lock_is_lost(string options, string write)
    {
        int[] ports = await PortsAsync();
        using CachingClient reader = new(ports[0], "OFF");
        reader.Call("SET cached:counter 0");
        await Task.WhenAll(ports.Select(port => OnOwnThreadAsync(() =>
        {
            using CachingClient client = new(port, options);
            for (int round = 0; round < Rounds; round++)
            {
                string? cached = client.Call("GET cached:counter");
                client.Invalidations.Clear();
                while (client.Call("SET cached:lock 1 NX") is null)
                    Thread.Yield();
                string? current = client.Invalidations.Count == 0 ? cached : client.Call("GET cached:counter");
                int next = int.Parse(current!, CultureInfo.InvariantCulture) + 1;

                // A transaction is acknowledged before its other shards have logged their changes.
                client.Call(write == "SET" ? $"SET cached:counter {next}" : $"MSET cached:a 0 cached:b 0 cached:counter {next}");
                client.Call("DEL cached:lock");
            }
        })));
        Assert.Equal($"{ports.Length * Rounds}", reader.Call("GET cached:counter"));
        reader.Call("DEL cached:counter cached:a cached:b");
    }

    [Theory]
    [InlineData("ON", true)]
    [InlineData("ON NOLOOP", false)]
    [InlineData("ON BCAST PREFIX own:", true)]
    [InlineData("ON BCAST PREFIX own: NOLOOP", false)]
    public async Task Own_writes_are_reported_unless_the_client_declines_them(string options, bool isReported)
    {
        int[] ports = await PortsAsync();
        await OnOwnThreadAsync(() =>
        {
            using CachingClient client = new(ports[0], options);
            using CachingClient other = new(ports[1], "OFF");
            foreach (string write in (string[])["SET own:k 1", "INCR own:k", "EVAL return(redis.call('INCR',KEYS[1])) 1 own:k", "DEL own:k"])
            {
                client.Call("GET own:k");
                client.Invalidations.Clear();
                client.Call(write);
                Assert.Equal(isReported, client.Invalidations.Contains("own:k"));
            }

            // A write without an effect returns the version of the other client's write.
            client.Call("GET own:k");
            client.Invalidations.Clear();
            other.Call("SET own:k 2");
            Assert.Null(client.Call("SET own:k 3 NX"));
            Assert.Contains("own:k", client.Invalidations);
            other.Call("DEL own:k");
        });
    }

    private static Task OnOwnThreadAsync(Action calls) =>
        Task.Factory.StartNew(calls, TestContext.Current.CancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private async Task<int[]> PortsAsync()
    {
        GridCluster cluster = await live.HealthyAsync();
        return [.. cluster.Silos.Select(silo => cluster.SettingsOf(silo).Current.RespPort)];
    }

    private sealed class CachingClient : IDisposable
    {
        private readonly RespConnection _connection;

        public CachingClient(int port, string options)
        {
            _connection = new RespConnection(new IPEndPoint(IPAddress.Loopback, port), isResp3: true);
            Assert.Equal("OK", Call($"CLIENT TRACKING {options}"));
        }

        /// <summary>The keys that were invalidated before the last reply. Null stands for all.</summary>
        public List<string?> Invalidations { get; } = [];

        public string? Call(string command)
        {
            Reply reply = _connection.Send(command.Split(' '));
            for (; reply.Type == '>'; reply = _connection.Read())
                Invalidations.Add(reply.Items![1].Items?[0].Text);
            Assert.False(reply.IsError, reply.Text);
            return reply.Type == '_' ? null : reply.Text;
        }

        public void Dispose() => _connection.Dispose();
    }
}
