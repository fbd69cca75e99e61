using System.Net;
using System.Text.Json;
#region admin-page
using Grid.Admin;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Examples;

/// <summary>Serving the admin page from an application.</summary>
public sealed class AdminPage
{
    [Fact]
    public Task The_page_shows_the_applications_silo() => Program.RunAsync(
        PrintedProgram, ["--environment=Development"], static async host =>
    {
        using HttpClient http = Program.HttpOf(host);
        Assert.Contains("assets/app.js", await http.GetStringAsync("/grid"), StringComparison.Ordinal);
        JsonElement overview = await http.GetFromJsonAsync<JsonElement>("/grid/api/overview");
        Assert.Equal(("grid", "127.0.0.1"), (overview.GetProperty("cluster").GetString(), overview.GetProperty("servedBy").GetString()));
        Assert.Equal(4, overview.GetProperty("shards").GetArrayLength());
        Assert.Equal(HttpStatusCode.Forbidden, (await http.PostAsJsonAsync("/grid/api/actions/check", new { })).StatusCode);
        Assert.Equal(HttpStatusCode.Forbidden, (await http.PostAsJsonAsync("/grid/api/actions/renew", new { })).StatusCode);
        await Recovery.RecoverAsync(host.Services);
    });

    private static async Task PrintedProgram(string[] args)
    {
        #region admin-page
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.Services.AddAuthorizationBuilder().AddPolicy("grid-viewers", policy => policy.RequireRole("support", "operations"));
        WebApplication app = builder.Build();

        IEndpointConventionBuilder admin = app.MapGridAdmin("/grid");
        if (!app.Environment.IsDevelopment())
            admin.RequireAuthorization("grid-viewers");

        await app.RunAsync();
        #endregion
    }

    internal static void MapWithActions(WebApplication app)
    {
        #region admin-actions
        app.MapGridAdmin("/grid", admin => admin.ActionPolicy = "grid-operators").RequireAuthorization("grid-viewers");
        #endregion
    }
}
