using Grid.Harness.Networks;

namespace Grid.Benchmarks.Pages;

/// <summary>The settings that the benchmarks of the web application share.</summary>
/// <param name="Hosts">The namespace of each instance, followed by that of the load.</param>
/// <param name="ValkeyProgram">The path of <c>valkey-server</c>.</param>
/// <param name="Rate">The requests per second.</param>
/// <param name="Pages">The number of pages, and of grains of each type.</param>
/// <param name="Rounds">The number of measurements with each product.</param>
/// <param name="WarmUp">The warm-up of each cluster.</param>
internal sealed record PageSetup(NetworkNamespace[] Hosts, string ValkeyProgram, int Rate, int Pages, int Rounds, TimeSpan WarmUp);
