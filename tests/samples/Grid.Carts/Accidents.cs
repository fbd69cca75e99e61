[assembly: HostingStartup(typeof(Accidents))]

/// <summary>Makes the application misbehave for Grid's tests, which set <c>Accident</c>. It is not part of the example.</summary>
public sealed class Accidents : IHostingStartup
{
    private static readonly List<byte[]> Leaked = [];

    public void Configure(IWebHostBuilder builder) => builder.ConfigureServices(static (host, services) =>
    {
        if (host.Configuration["Accident"] is not { } accident)
            return;
        services.AddSingleton<IHostedService>(new Misbehavior(accident, host.Configuration.GetValue<TimeSpan>("AccidentDelay")));
        services.AddSingleton<IStartupFilter, MemberCount>();
#if GRID
        services.Configure<Grid.Client.GridTransportOptions>(host.Configuration.GetSection("Transport"));
#endif
    });

    /// <summary>Keeps all of the heap but its last 6%.</summary>
    private static void Leak()
    {
        long limit = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        for (long missing = (long)(0.94 * limit) - GC.GetTotalMemory(forceFullCollection: true); missing > 0; missing -= Leaked[^1].Length)
            Leaked.Add(new byte[64 << 10]);
    }

    /// <summary>Serves the number of silos that this one doesn't know to be dead.</summary>
    private sealed class MemberCount : IStartupFilter
    {
        public Action<IApplicationBuilder> Configure(Action<IApplicationBuilder> next) =>
            app => next(app.Map("/members", static members => members.Run(RespondAsync)));

        private static Task RespondAsync(HttpContext http)
        {
            ClusterMembershipSnapshot view = http.RequestServices.GetRequiredService<IClusterMembershipService>().CurrentSnapshot;
            return http.Response.WriteAsync($"{view.Members.Values.Count(static member => member.Status != SiloStatus.Dead)}");
        }
    }

    private sealed class Misbehavior(string accident, TimeSpan delay) : IHostedLifecycleService
    {
        public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        /// <summary>The silo has joined by now, and the host has not started yet.</summary>
        public async Task StartedAsync(CancellationToken cancellationToken)
        {
            if (accident == "fail")
            {
                await Task.Delay(delay, cancellationToken);
                throw new InvalidOperationException("The application cannot reach its database.");
            }

            _ = MisbehaveAsync();
        }

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        private async Task MisbehaveAsync()
        {
            if (accident == "crash")
            {
                await Task.Delay(delay);
                System.Diagnostics.Process.GetCurrentProcess().Kill();
            }

            while (!File.Exists("leak"))
                await Task.Delay(TimeSpan.FromMilliseconds(250));
            Leak();
            File.Delete("leak");
        }
    }
}
