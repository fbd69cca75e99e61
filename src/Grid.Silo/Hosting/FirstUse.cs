using System.Reflection;
using Grid.Client;
using Grid.Client.Pipelines;
using Grid.Silo.Contracts;
using Grid.Silo.Time;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Starts the silo for a call that precedes it. If the host never starts, this class also stops the silo. Thread-safe.</summary>
internal sealed partial class FirstUse : IDisposable
{
    private readonly IServiceProvider _services;
    private readonly ILogger<FirstUse> _logger;
    private Owner _owner;

    public FirstUse(IServiceProvider services, HostSettings settings, IOptions<GridClientOptions> client, ILogger<FirstUse> logger)
    {
        _services = services;
        _logger = logger;
        TimeSpan limit = settings.StartWait > TimeSpan.Zero ? settings.StartWait : HostSettings.DefaultStartWait;
        if (client.Value.Optional && settings.StartMode != SiloStartMode.Host)
            limit = client.Value.Timeout;
        Calls = new LocalSiloStart(StartAsync, limit) { Mode = settings.StartMode };
    }

    private enum Owner { None, FirstUse, Host }

    public LocalSiloStart Calls { get; }

    /// <summary>Returns whether a tool has built the host only to use its services, as <c>dotnet ef</c> and its bundles do.</summary>
    internal Func<bool> IsDesignTime { get; set; } = static () =>
        Assembly.GetEntryAssembly()?.GetName().Name is "ef" or "dotnet-aspnet-codegenerator-design"
        || Type.GetType("Microsoft.EntityFrameworkCore.EF, Microsoft.EntityFrameworkCore")?.GetProperty("IsDesignTime")?.GetValue(null) is true;

    public void OnHostStarting() => Dispose();

    public void Dispose()
    {
        Interlocked.Exchange(ref _owner, Owner.Host);
        AppDomain.CurrentDomain.ProcessExit -= Stop;
    }

    private async Task StartAsync()
    {
        bool precedesHost = Interlocked.CompareExchange(ref _owner, Owner.FirstUse, Owner.None) == Owner.None;
        if (precedesHost && IsDesignTime())
            throw new InvalidOperationException("A design-time tool never joins a cluster. Run this code in the application instead.");
        if (precedesHost && !IsHostContainer(ApplicationServices.Of(_services)))
        {
            throw new InvalidOperationException(
                "The call came from a container that BuildServiceProvider() created, whose silo would be a second one in this process. " +
                "Get the service from the built host instead, as with app.Services.");
        }

        // Synchronous calls can block all threads of the pool, which the startup needs.
        using CancellationTokenSource starting = new();
        _services.GetRequiredService<ThreadPoolGuard>().GuardAsync(starting.Token).Ignore();
        try
        {
            HostedStart start = _services.GetRequiredService<HostedStart>();
            if (precedesHost)
            {
                AppDomain.CurrentDomain.ProcessExit += Stop;
                _services.GetService<IHostApplicationLifetime>()?.ApplicationStopped.Register(() => Stop(null, EventArgs.Empty));
            }

            start.ReleaseCallsAsync().Ignore();
            await start.StartAsync(CancellationToken.None);
        }
        catch (Exception failure) when (Calls.IsStartedByCall && !NamesItsRemedy(failure))
        {
            LogEarlyFailure(failure.Message);
            throw;
        }
        finally
        {
            await starting.CancelAsync();
        }
    }

    private static bool NamesItsRemedy(Exception failure) =>
        failure is GridException or OptionsValidationException or OrleansConfigurationException or OperationCanceledException;

    /// <summary>A copy of the container resolves a host on the real container, and fails while that has not been built.</summary>
    private static bool IsHostContainer(IServiceProvider services)
    {
        try
        {
            return services.GetService<IHost>() is not { } host
                || host.Services.GetService<IHostApplicationLifetime>() == services.GetService<IHostApplicationLifetime>();
        }
        catch (ArgumentNullException)
        {
            return false;
        }
    }

    private void Stop(object? sender, EventArgs arguments)
    {
        if (Interlocked.Exchange(ref _owner, Owner.Host) != Owner.FirstUse)
            return;
        using CancellationTokenSource limit = new(HostSettings.StopTime(_services.GetRequiredService<HostSettings>().Grid));
        Task stop = Task.Run(() => _services.GetRequiredService<HostedStart>().LeaveAsync(limit.Token));
        stop.WaitAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
    }

    [LoggerMessage(EventId = 1290, Level = LogLevel.Critical,
        Message = "A call of Grid started the silo before the host did, and the silo failed: {Reason} If it needs something first, such " +
            "as a database migration, set Silo:StartMode to Host")]
    private partial void LogEarlyFailure(string reason);
}
