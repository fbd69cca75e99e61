using System.Net;
using System.Threading.Channels;
using Grid.Caching;
using Grid.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http.Connections;
using Microsoft.AspNetCore.SignalR;
using Microsoft.AspNetCore.SignalR.Client;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Cluster.Tests.Libraries;

/// <summary>One scenario for both SignalR backplanes: a hub context on one server reaches the clients of two.</summary>
internal static class SignalRScenarios
{
    public static Task RedisAsync(LibraryRun run) =>
        RunAsync(run, (signalR, _) => signalR.AddStackExchangeRedis(options => options.Configuration = run.Options()));

    public static async Task GridAsync(LibraryRun run)
    {
        // A subscriber to a pattern must not count as the server of a connection. The Redis backplane, which shares the cluster and has
        // other topics, does count one.
        await using ITopicSubscription<byte[]> monitor =
            await run.Grids[0].GetTopic<byte[]>($"{new GridSignalROptions().TopicPrefix}*").SubscribePatternAsync();
        await RunAsync(run, (signalR, server) => signalR.AddGridBackplane().Services.AddSingleton(run.Grids[server]), LeaveAsync);
    }

    /// <summary>A connection receives what was sent to its group before it left. With the Redis backplane, that is a race.</summary>
    private static async Task LeaveAsync(IHubContext<ChatHub> hub, ChatClient client)
    {
        for (int i = 0; i < 10; i++)
        {
            await hub.Groups.AddToGroupAsync(client.Id, "lobby");
            await hub.Clients.Group("lobby").SendAsync("Say", "goodbye");
            await hub.Groups.RemoveFromGroupAsync(client.Id, "lobby");
            await hub.Clients.Client(client.Id).SendAsync("Say", "left");
            Assert.Equal("goodbye", await client.Received.Reader.ReadAsync());
            Assert.Equal("left", await client.Received.Reader.ReadAsync());
        }
    }

    private static async Task RunAsync(
        LibraryRun run, Action<ISignalRServerBuilder, int> addBackplane, Func<IHubContext<ChatHub>, ChatClient, Task>? forEachClient = null)
    {
        await using WebApplication first = await StartAsync(signalR => addBackplane(signalR, 0));
        await using WebApplication second = await StartAsync(signalR => addBackplane(signalR, 1));
        await using ChatClient near = await ChatClient.ConnectAsync(first, "ada");
        await using ChatClient far = await ChatClient.ConnectAsync(second, "bob");
        IHubContext<ChatHub> hub = first.Services.GetRequiredService<IHubContext<ChatHub>>();
        await hub.Groups.AddToGroupAsync(near.Id, "room");
        await hub.Groups.AddToGroupAsync(far.Id, "room");

        await run.KillSiloAsync();

        await ReachesAsync(hub.Clients.All, near, far);
        await ReachesAsync(hub.Clients.AllExcept(near.Id), far);
        await ReachesAsync(hub.Clients.Client(far.Id), far);
        await ReachesAsync(hub.Clients.User("bob"), far);
        await ReachesAsync(hub.Clients.GroupExcept("room", far.Id), near);
        await ReachesAsync(hub.Clients.Group("room"), near, far);
        await hub.Groups.RemoveFromGroupAsync(far.Id, "room");
        await ReachesAsync(hub.Clients.Group("room"), near);
        await ReachesAsync(hub.Clients.Users("ada", "bob"), near, far);
        foreach (ChatClient client in new[] { near, far })
        {
            Assert.Equal(42, await hub.Clients.Client(client.Id).InvokeAsync<int>("Twice", 21, default));
            await Assert.ThrowsAsync<HubException>(() => hub.Clients.Client(client.Id).InvokeAsync<int>("Twice", -1, default));
            if (forEachClient is not null)
                await forEachClient(hub, client);
        }

        await Assert.ThrowsAsync<IOException>(() => hub.Clients.Client("nobody").InvokeAsync<int>("Twice", 1, default));
        Task<int> unanswered = hub.Clients.Client(far.Id).InvokeAsync<int>("Ignore", default);
        Assert.Equal("ignored", await far.Received.Reader.ReadAsync());
        await far.Connection.StopAsync();
        await Assert.ThrowsAnyAsync<Exception>(() => unanswered);
    }

    /// <summary>A client that wrongly receives a message fails a later step, which expects another.</summary>
    private static async Task ReachesAsync(IClientProxy audience, params ChatClient[] clients)
    {
        string text = Guid.NewGuid().ToString();
        await audience.SendAsync("Say", text);
        foreach (ChatClient client in clients)
            Assert.Equal(text, await client.Received.Reader.ReadAsync());
    }

    private static async Task<WebApplication> StartAsync(Action<ISignalRServerBuilder> addBackplane)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        builder.Services.AddRouting().AddSingleton<IUserIdProvider, QueryUser>();
        addBackplane(builder.Services.AddSignalR(hubs => hubs.ClientTimeoutInterval = hubs.HandshakeTimeout = Until.Limit));
        WebApplication app = builder.Build();
        app.MapHub<ChatHub>("/chat");
        await app.StartAsync();
        return app;
    }

    internal sealed class ChatHub : Hub
    {
        public string GetId() => Context.ConnectionId;
    }

    private sealed class QueryUser : IUserIdProvider
    {
        public string? GetUserId(HubConnectionContext connection) => connection.GetHttpContext()!.Request.Query["user"];
    }

    private sealed record ChatClient(HubConnection Connection, string Id, Channel<string> Received) : IAsyncDisposable
    {
        public static async Task<ChatClient> ConnectAsync(WebApplication server, string user)
        {
            HubConnection connection = new HubConnectionBuilder()
                .WithUrl($"{server.Urls.Single()}/chat?user={user}", HttpTransportType.WebSockets, http => http.SkipNegotiation = true)
                .Build();
            connection.ServerTimeout = connection.HandshakeTimeout = Until.Limit;
            Channel<string> received = Channel.CreateUnbounded<string>();
            connection.On("Say", (string text) => { received.Writer.TryWrite(text); });
            connection.On("Twice", (int number) => number >= 0 ? 2 * number : throw new ArgumentOutOfRangeException(nameof(number)));
            connection.On<int>("Ignore", () =>
            {
                received.Writer.TryWrite("ignored");
                return new TaskCompletionSource<int>().Task;
            });
            await connection.StartAsync();

            // The server runs a method only after it has subscribed for the connection.
            return new ChatClient(connection, await connection.InvokeAsync<string>(nameof(ChatHub.GetId)), received);
        }

        public ValueTask DisposeAsync() => Connection.DisposeAsync();
    }
}
