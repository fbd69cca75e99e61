using System.Net;
#region health-checks
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>Adding the silo to an application's health checks.</summary>
public sealed class HealthChecks
{
    [Fact]
    public Task The_application_is_healthy_once_its_silo_is_ready() => Program.RunAsync(PrintedProgram, static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        using CancellationTokenSource deadline = new(Program.WaitLimit);
        while ((await http.GetAsync("/health", deadline.Token)).StatusCode != HttpStatusCode.OK)
            await Task.Delay(100, deadline.Token);
        Assert.Equal(HttpStatusCode.OK, (await http.GetAsync("/live", deadline.Token)).StatusCode);
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region health-checks
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.Services.AddHealthChecks().AddGrid().AddGridLiveness(tags: ["live"]);
        WebApplication app = builder.Build();
        app.MapHealthChecks("/health");
        app.MapHealthChecks("/live", new() { Predicate = check => check.Tags.Contains("live") });
        await app.RunAsync();
        #endregion
    }
}
