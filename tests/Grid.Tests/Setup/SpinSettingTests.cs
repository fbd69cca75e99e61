using Grid.Server.Configuration;
using Grid.Server.Serving;
using Grid.Silo;
using Grid.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Tests.Setup;

/// <summary>Tests the setting for how long a socket loop polls before it sleeps.</summary>
public sealed class SpinSettingTests
{
    [Theory]
    [InlineData(-1)]
    [InlineData(1001)]
    public void A_time_outside_the_range_is_rejected(int microseconds)
    {
        GridProcessOptions options = new();

        ArgumentOutOfRangeException error =
            Assert.Throws<ArgumentOutOfRangeException>(() => options.MaxSpinTime = TimeSpan.FromMicroseconds(microseconds));

        Assert.Equal(nameof(GridProcessOptions.MaxSpinTime), error.ParamName);
    }

    [Theory]
    [InlineData("0", 0)]
    [InlineData("1000", 1000)]
    public void The_setting_of_the_server_reaches_the_socket_loops(string setting, int microseconds)
    {
        Dictionary<string, string?> settings = new() { ["Silo:MaxSpinMicroseconds"] = setting };
        using IHost host = SiloHost.Build(ServerSettings.Read(ServerConfiguration.Load(null, settings)));

        Assert.Equal(TimeSpan.FromMicroseconds(microseconds), host.Services.GetRequiredService<SocketLoops>().MaxSpin);
    }
}
