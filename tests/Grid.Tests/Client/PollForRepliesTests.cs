using Grid.Client;
using Grid.Client.Hosting;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>The application's option reaches the connections, although the Orleans client has a container of its own.</summary>
public sealed class PollForRepliesTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_connector_polls_only_if_the_application_asks(bool polls)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.AddGridClient();
        builder.Services.Configure<GridClientOptions>(options => options.PollForReplies = polls);
        using IHost host = builder.Build();
        await using OwnClient client = new(builder.Services, host.Services);

        GatewayConnector connector = new(client.Services, ThreadPoolWorkQueue.Instance, TimeProvider.System);

        Assert.Equal(polls, connector.PollsForReplies);
    }
}
