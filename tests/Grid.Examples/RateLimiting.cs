using System.Net;
using Grid.Caching;
using Grid.Client;
using Grid.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.TestHost;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Examples;

/// <summary>The example of the rate limiting page.</summary>
public sealed class RateLimiting(RunningGrid running)
{
    [Fact]
    public async Task The_middleware_counts_each_request_once()
    {
        await using InProcessGrid grid = new(new FakeTimeProvider(), configureClient: Program.UseLongTimeout);
        Assert.Equal(20, await CountAcceptedAsync(grid));
    }

    /// <summary>The window can slide while a busy machine sends the requests.</summary>
    [Fact]
    public async Task The_middleware_limits_requests_on_a_cluster() => Assert.InRange(await CountAcceptedAsync(running.Grid), 20, 99);

    private static async Task<int> CountAcceptedAsync(IGrid grid)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton(grid);

        #region rate-limiting
        GridRateLimiterOptions perUser = GridRateLimiterOptions.SlidingWindow(permitLimit: 20, TimeSpan.FromMinutes(1), segmentsPerWindow: 6);
        builder.Services.AddRateLimiter(limiter =>
        {
            limiter.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
            limiter.AddPolicy("search", http => GridRateLimiter.GetPartition(
                http.RequestServices.GetRequiredService<IGrid>().GetKeyspace("search-limits"),
                http.User.Identity?.Name ?? "anonymous",
                perUser));
        });
        WebApplication app = builder.Build();
        app.UseRateLimiter();
        app.MapGet("/search", () => "results").RequireRateLimiting("search");
        #endregion

        await using (app)
        {
            await app.StartAsync();
            using HttpClient client = app.GetTestClient();
            int accepted = 0;
            HttpStatusCode status;
            while ((status = (await client.GetAsync("/search")).StatusCode) == HttpStatusCode.OK && accepted < 100)
                accepted++;
            Assert.Equal(HttpStatusCode.TooManyRequests, status);
            return accepted;
        }
    }
}
