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
public sealed class RateLimiting
{
    [Fact]
    public async Task The_middleware_counts_each_request_once()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseTestServer();
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton<IGrid>(static _ => new InProcessGrid(new FakeTimeProvider(), configureClient: Program.UseLongTimeout));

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
            for (int request = 1; request <= 21; request++)
                Assert.Equal(request <= 20 ? HttpStatusCode.OK : HttpStatusCode.TooManyRequests, (await client.GetAsync("/search")).StatusCode);
        }
    }
}
