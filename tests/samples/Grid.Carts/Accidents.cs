[assembly: HostingStartup(typeof(Accidents))]

/// <summary>Makes the application misbehave for Grid's tests, which set <c>Accident</c>. It is not part of the example.</summary>
public sealed class Accidents : IHostingStartup
{
    private static readonly List<byte[]> Leaked = [];

    public void Configure(IWebHostBuilder builder) => builder.ConfigureServices(static (host, services) =>
    {
        if (host.Configuration["Accident"] is { } accident)
            services.AddSingleton<IHostedService>(new Misbehavior(accident, host.Configuration.GetValue<TimeSpan>("AccidentDelay")));
    });

    /// <summary>Keeps all of the heap but its last 6%.</summary>
    private static void Leak()
    {
        long limit = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
        for (long missing = (long)(0.94 * limit) - GC.GetTotalMemory(forceFullCollection: true); missing > 0; missing -= Leaked[^1].Length)
            Leaked.Add(new byte[64 << 10]);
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
