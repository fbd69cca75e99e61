using System.Reflection;
using System.Runtime.Loader;
using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>A release of Grid, and a program that is compiled against its client.</summary>
/// <param name="Version">The release's version.</param>
/// <param name="Commit">The release's commit.</param>
internal sealed record Release(string Version, string Commit)
{
    private const string ServerReference =
        """<ProjectReference Include="../Grid.Server/Grid.Server.csproj" ReferenceOutputAssembly="false" Private="false" />""";

    private const string Connection = """
        builder.AddGridClient(client =>
        {
            client.ConnectionString = args[0];
            client.Timeout = client.ConnectTimeout = TimeSpan.FromMinutes(1);
        });
        """;

    private static readonly Type[] Calls = [typeof(EntryCalls), typeof(WatchCalls), typeof(CollectionCalls), typeof(TransactionCalls)];

    /// <summary>The release whose clients must work.</summary>
    public static Release Previous { get; } = new(PreviousRelease.Version, PreviousRelease.Commit);

    /// <summary>A release that is no longer supported, and whose tool can't read the current backups.</summary>
    public static Release Outdated { get; } = new("0.3.0", "c2afe0ceed1cb475540ebd3a155af6ecbfd584ee");

    /// <summary>Returns the project of a program in the folder <c>src</c> of a release, which can also build its server.</summary>
    public static string ProjectFile(bool withServer) => $"""
        <Project Sdk="Microsoft.NET.Sdk">
          <PropertyGroup>
            <OutputType>Exe</OutputType>
            <IsPackable>false</IsPackable>
            <ServerGarbageCollection>false</ServerGarbageCollection>
          </PropertyGroup>
          <ItemGroup>
            <FrameworkReference Include="Microsoft.AspNetCore.App" />
            <ProjectReference Include="../Grid.Client/Grid.Client.csproj" />
            {(withServer ? ServerReference : "")}
          </ItemGroup>
        </Project>
        """;

    /// <summary>Returns the program. Its arguments are the gateways and a name for its keyspaces, and it exits with 0 on success.</summary>
    public async Task<string> BuildProgramAsync() => Path.Combine(await BuildAsync(withServer: false), "client", "calls");

    /// <summary>Returns the release's <c>grid</c> command.</summary>
    public async Task<string> BuildToolAsync() => Path.Combine(await BuildAsync(withServer: true), "server", "grid");

    /// <summary>Loads the program as a library, which binds it to the current assemblies without a compilation, and runs its calls.</summary>
    public async Task RunAsLibraryAsync(IGrid grid, string name)
    {
        Assembly library = new AssemblyLoadContext(Version).LoadFromAssemblyPath($"{await BuildProgramAsync()}.dll");
        foreach (Type calls in Calls)
            await (Task)library.GetType(calls.FullName!)!.GetMethod(nameof(EntryCalls.RunAsync))!.Invoke(null, [grid, name])!;
    }

    private Task<string> BuildAsync(bool withServer)
    {
        Dictionary<string, string> files = Calls.Append(typeof(Expect))
            .ToDictionary(static type => $"{type.Name}.cs", static type => PreviousRelease.ReadSource($"OldClients/{type.Name}.cs"));
        files["calls.csproj"] = ProjectFile(withServer);
        files["Program.cs"] = $"""
            using Grid.Client;
            using {typeof(Release).Namespace};
            using Microsoft.Extensions.DependencyInjection;
            using Microsoft.Extensions.Hosting;

            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
            {Connection}
            using IHost host = builder.Build();
            await host.StartAsync();
            IGrid grid = host.Services.GetRequiredService<IGrid>();
            {string.Join('\n', Calls.Select(static type => $"await {type.Name}.RunAsync(grid, args[1]);"))}
            await host.StopAsync();
            """;
        return PreviousRelease.FindOrBuildAsync(Version, Commit, files);
    }
}
