using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Tests.Client.Near;

/// <summary>Tests the warning for a setting of the silos in a client's configuration.</summary>
public sealed class IgnoredSettingTests
{
    [Fact]
    public async Task A_client_warns_that_its_configuration_cannot_turn_on_the_leased_cache()
    {
        string[] settings = ["--Grid:Keyspaces:catalog:LeasedCache=true", "--Grid:Keyspaces:orders:Eviction=None"];
        HostApplicationBuilder builder = Host.CreateApplicationBuilder(settings);
        WarningLog log = new();
        builder.Services.AddSingleton<ILogger<IGrid>>(log);
        builder.AddGridClient();
        await using ServiceProvider services = builder.Services.BuildServiceProvider();

        services.GetRequiredService<IGrid>();

        Assert.Contains("LeasedCache of keyspace 'catalog' has no effect", Assert.Single(log.Warnings), StringComparison.Ordinal);
    }

    private sealed class WarningLog : ILogger<IGrid>
    {
        public List<string> Warnings { get; } = [];

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel == LogLevel.Warning;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Warnings.Add(formatter(state, exception));
    }
}
