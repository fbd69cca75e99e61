using Grid.Server.Configuration;
using Grid.Server.Serving;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Console;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests that a request never waits for the reader of a silo's output, unless the operator asks for that.</summary>
public sealed class ConsoleLogTests
{
    [Theory]
    [InlineData("--Logging:LogLevel:Default=Warning", ConsoleLoggerQueueFullMode.DropWrite)]
    [InlineData("--Logging:Console:QueueFullMode=Wait", ConsoleLoggerQueueFullMode.Wait)]
    public void A_full_queue_drops_lines(string setting, ConsoleLoggerQueueFullMode expected)
    {
        using IHost host = SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, Overrides.Parse([], [setting]))));

        Assert.Equal(expected, host.Services.GetRequiredService<IOptions<ConsoleLoggerOptions>>().Value.QueueFullMode);
    }
}
