using System.Reflection;
using System.Runtime.Loader;
using Grid.Client;

namespace Grid.Cluster.Tests.Upgrades.OldClients;

/// <summary>A release of Grid, and a program that is compiled against its client.</summary>
/// <param name="Version">The release's version. The first two releases have the same one.</param>
/// <param name="Commit">The release's commit.</param>
/// <param name="Calls">The classes of this folder that the release can compile.</param>
internal sealed record Release(string Version, string Commit, IReadOnlyList<Type> Calls)
{
    private const string ServerReference =
        """<ProjectReference Include="../Grid.Server/Grid.Server.csproj" ReferenceOutputAssembly="false" Private="false" />""";

    /// <summary>The first release has no connection string, and uses the application's Orleans client.</summary>
    private const string OrleansConnection = """
        builder.UseOrleansClient(orleans => orleans
            .UseStaticClustering([.. args[0].Split(',').Select(System.Net.IPEndPoint.Parse)])
            .Configure<Orleans.Configuration.ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = "grid"));
        builder.AddGridClient(client => client.Timeout = TimeSpan.FromMinutes(1));
        """;

    private const string OwnConnection = """
        builder.AddGridClient(client =>
        {
            client.ConnectionString = args[0];
            client.Timeout = client.ConnectTimeout = TimeSpan.FromMinutes(1);
        });
        """;

    private static readonly Type[] AllCalls = [typeof(EntryCalls), typeof(WatchCalls), typeof(CollectionCalls), typeof(TransactionCalls)];

    /// <summary>All releases, from the oldest.</summary>
    public static IReadOnlyList<Release> All { get; } =
    [
        new("0.1.0", "37f1f7dc9b79b1ef72792692c7cd47d3f6029906", AllCalls[..1]),
        new("0.1.0", "72fccb786914a7391fe0421326e150091dc7ea6a", AllCalls[..2]),
        new("0.2.0", "9fc1e2db675442db673c78ca7d75b754b8c26ba3", AllCalls[..3]),
        new("0.3.0", "c2afe0ceed1cb475540ebd3a155af6ecbfd584ee", AllCalls),
        new("0.4.0", "4a4bb097a7a52cc8d8daf5b477d3795438383818", AllCalls),
        new("0.5.0", "a040c7084b47b279c6a38241c4b9ead36d1dbf92", AllCalls),
        new("0.6.0", "3b139b4677e04237e464e088bb23e76efc7fae2d", AllCalls),
        new("0.7.0", "798177160d0d88a991cb1ad886142179f7b17a62", AllCalls),
        new("0.8.0", "efadd1730905d8407ffd41e095ac6279ec978af4", AllCalls),
    ];

    /// <summary>Identifies the release in the name of a test.</summary>
    public string Name => $"{Version} ({Commit[..7]})";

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
        Assembly library = new AssemblyLoadContext(Name).LoadFromAssemblyPath($"{await BuildProgramAsync()}.dll");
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
            {(this == All[0] ? OrleansConnection : OwnConnection)}
            using IHost host = builder.Build();
            await host.StartAsync();
            IGrid grid = host.Services.GetRequiredService<IGrid>();
            {string.Join('\n', Calls.Select(static type => $"await {type.Name}.RunAsync(grid, args[1]);"))}
            await host.StopAsync();
            """;
        return PreviousRelease.FindOrBuildAsync(Version, Commit, files);
    }
}
