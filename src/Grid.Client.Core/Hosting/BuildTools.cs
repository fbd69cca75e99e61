using System.Reflection;

namespace Grid.Client.Hosting;

/// <summary>Recognizes the tools that start an application during its build, with its production settings, to read its endpoints.</summary>
internal static class BuildTools
{
    /// <summary>Whether an OpenAPI generator is running the application, which then must not contact its cluster.</summary>
    public static bool IsHost { get; } =
        Assembly.GetEntryAssembly()?.GetName().Name is "GetDocument.Insider" or "dotnet-swagger" or "NSwag.AspNetCore.Launcher";
}
