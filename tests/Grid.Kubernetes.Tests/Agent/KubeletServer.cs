using System.Diagnostics;
using System.Net;
using System.Net.WebSockets;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Grid.Kubernetes.Tests.Agent;

/// <summary>Serves the requests that the API server forwards to a node for <c>kubectl logs</c> and <c>kubectl exec</c>.</summary>
internal sealed class KubeletServer(AgentContext context, string certificateFile)
{
    public const int Port = 10250;

    // The first byte of each WebSocket message names its stream.
    private const byte OutputStream = 1;
    private const byte ErrorStream = 2;
    private const byte StatusStream = 3;

    public async Task RunAsync(CancellationToken stop)
    {
        using X509Certificate2 certificate = X509Certificate2.CreateFromPemFile(certificateFile);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddRoutingCore();
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration()
            .ConfigureKestrel(server => server.Listen(IPAddress.Loopback, Port, listener => listener.UseHttps(certificate)));
        await using WebApplication app = builder.Build();
        app.UseWebSockets();
        app.Use(ReportFailureAsync);
        app.Map("/containerLogs/{namespace}/{pod}/{container}", WriteLogAsync);
        app.Map("/exec/{namespace}/{pod}/{container}", ExecAsync);
        await app.StartAsync(stop);
        await Task.Delay(Timeout.Infinite, stop);
    }

    private async Task ReportFailureAsync(HttpContext http, RequestDelegate next)
    {
        try
        {
            await next(http);
        }
        catch (Exception failure) when (!http.RequestAborted.IsCancellationRequested)
        {
            context.Log.AddProblem(failure);
            throw;
        }
    }

    private Container ContainerOf(HttpContext http) =>
        context.Containers[((string)http.Request.RouteValues["namespace"]!, (string)http.Request.RouteValues["pod"]!)];

    private async Task WriteLogAsync(HttpContext http)
    {
        Container container = ContainerOf(http);
        if (http.Request.Query["follow"] == "true")
            await container.Exit.WaitAsync(http.RequestAborted);
        await http.Response.Body.WriteAsync(await File.ReadAllBytesAsync(container.LogFile));
    }

    /// <summary>Runs a command without input or a terminal, and sends its output when it has exited.</summary>
    private async Task ExecAsync(HttpContext http)
    {
        ProcessStartInfo start = ContainerOf(http).Exec([.. http.Request.Query["command"].OfType<string>()]);
        using WebSocket socket = await http.WebSockets.AcceptWebSocketAsync("v5.channel.k8s.io");

        // Receive meanwhile, because that answers the pings of kubectl.
        Task closed = socket.ReceiveAsync(new byte[1], http.RequestAborted);
        CommandResult result = await Command.TryRunAsync(start);
        object cause = new { reason = "ExitCode", message = $"{result.ExitCode}" };
        string status = JsonSerializer.Serialize<object>(result.ExitCode == 0
            ? new { status = "Success" }
            : new { status = "Failure", reason = "NonZeroExitCode", details = new { causes = new[] { cause } } });
        (byte Stream, string Text)[] messages = [(OutputStream, result.Output), (ErrorStream, result.Errors), (StatusStream, status)];
        foreach ((byte stream, string text) in messages.Where(static message => message.Text.Length > 0))
            await socket.SendAsync((byte[])[stream, .. Encoding.UTF8.GetBytes(text)], WebSocketMessageType.Binary, true, http.RequestAborted);
        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, http.RequestAborted);
        await closed.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
