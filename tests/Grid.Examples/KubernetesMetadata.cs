using Grid.Kubernetes;
using Grid.Silo;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Grid.Examples;

/// <summary>A silo that stores cluster metadata in Kubernetes. <c>Grid.Kubernetes.Tests</c> runs one in a pod.</summary>
public sealed class KubernetesMetadata
{
    [Theory]
    [InlineData("Production", true)]
    [InlineData("Development", false)]
    public void Only_a_deployed_application_uses_the_API_server(string environment, bool usesKubernetes)
    {
        WebApplicationBuilder builder = WebApplication.CreateBuilder(new WebApplicationOptions { EnvironmentName = environment });
        #region kubernetes-metadata
        if (!builder.Environment.IsDevelopment())
            builder.UseOrleans(silo => silo.UseKubernetesMetadata("carts"));
        builder.AddGrid();
        #endregion

        Assert.Equal(usesKubernetes, builder.Services.Any(static service => service.ServiceType.Assembly == typeof(MetadataMove).Assembly));
    }
}
