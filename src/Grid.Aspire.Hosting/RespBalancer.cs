using System.Globalization;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;

namespace Grid.Aspire.Hosting;

/// <summary>Gives the Redis ports of a grid one endpoint that survives the loss of any silo.</summary>
/// <remarks>
/// A list of silos can't replace a Redis resource: Aspire's health check requires a reply from every listed address, and a URI has only
/// one. The balancer is a resource of its own, so that Aspire makes its endpoint reachable from containers.
/// </remarks>
internal static class RespBalancer
{
    private const string Argument = "resp-balancer";

    /// <summary>Returns the endpoint for clients, and adds a balancer if the grid has several silos.</summary>
    /// <param name="builder">The app host's builder.</param>
    /// <param name="grid">The grid, whose silos have their Redis endpoints.</param>
    /// <param name="name">The name of the balancer's resource.</param>
    /// <param name="port">The Redis port of the first silo.</param>
    public static EndpointReference AddEndpoint(IDistributedApplicationBuilder builder, GridResource grid, string name, int port)
    {
        bool isPublished = builder.ExecutionContext.IsPublishMode;
        if (grid.Silos.Count == 1)
            return new EndpointReference(isPublished ? grid.Containers[0] : grid, GridResource.RespEndpoint);

        // The package's server is preferred, because the silos' executable or image may be of a version without a balancer.
        ServerProgram program = ServerProgram.Find(builder, ServerProgram.DefaultCommand);
        ReferenceExpression silos = grid.AddressesOf(
            GridResource.RespEndpoint, Enumerable.Range(port, grid.Silos.Count).Select(static local => $"127.0.0.1:{local}"));
        if (isPublished)
        {
            IResourceBuilder<ContainerResource> container = PublishedSilos.AddServer(builder, name, program)
                .WithEndpoint(targetPort: port, scheme: "tcp", name: GridResource.RespEndpoint)
                .WithArgs(Argument, string.Create(CultureInfo.InvariantCulture, $"0.0.0.0:{port}"), silos);
            if (program.Directory is null)
                ShareImage(container.Resource, grid.Containers[0]);
            return container.GetEndpoint(GridResource.RespEndpoint);
        }

        IResourceBuilder<ExecutableResource> process = builder
            .AddExecutable(name, program.Directory is null ? grid.Command : program.Command, grid.WorkingDirectory)
            .WithParentRelationship(grid)
            .WithEndpoint(scheme: "tcp", name: GridResource.RespEndpoint);
        EndpointReference endpoint = process.GetEndpoint(GridResource.RespEndpoint);
        ReferenceExpression own = ReferenceExpression.Create($"127.0.0.1:{endpoint.Property(EndpointProperty.TargetPort)}");
        process.WithArgs([.. program.Arguments, Argument, own, silos]);
        return endpoint;
    }

    /// <summary>Shares the annotation, so that <c>PublishWithImage</c> applies to the balancer whether it is called earlier or later.</summary>
    private static void ShareImage(ContainerResource balancer, ContainerResource silo)
    {
        balancer.Annotations.Remove(balancer.Annotations.OfType<ContainerImageAnnotation>().Single());
        balancer.Annotations.Add(silo.Annotations.OfType<ContainerImageAnnotation>().Last());
    }
}
