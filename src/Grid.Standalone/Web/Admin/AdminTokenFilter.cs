using System.Net;
using Grid.Admin;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Grid.Server.Web.Admin;

/// <summary>
/// Guards the admin page's actions. They require the header <c>Authorization: Bearer TOKEN</c>, which other sites cannot send and which does
/// not appear in URLs, browser history or logs.
/// </summary>
internal sealed partial class AdminTokenFilter(AdminToken token, ILogger logger) : IEndpointFilter
{
    public async ValueTask<object?> InvokeAsync(EndpointFilterInvocationContext context, EndpointFilterDelegate next)
    {
        HttpContext http = context.HttpContext;
        switch (await token.CheckAsync(http.Request.Headers.Authorization, http.Connection.RemoteIpAddress, http.RequestAborted))
        {
            case TokenVerdict.Right:
                return await next(context);
            case TokenVerdict.Off:
                return AdminApi.Error(StatusCodes.Status403Forbidden,
                    "actions are disabled because this silo has no Admin:Token. Set the same token on all silos, or use the command line");
            case TokenVerdict.Busy:
                http.Response.Headers.RetryAfter = "1";
                return AdminApi.Error(StatusCodes.Status429TooManyRequests,
                    "too many incorrect tokens from this address; try again in a second");
            default:
                LogRefused(http.Request.Path, http.Connection.RemoteIpAddress);
                http.Response.Headers.WWWAuthenticate = "Bearer";
                return AdminApi.Error(StatusCodes.Status401Unauthorized, "the admin token is missing or wrong");
        }
    }

    [LoggerMessage(EventId = 1514, Level = LogLevel.Warning,
        Message = "{Path} from {Address}: refused, the admin token is missing or wrong")]
    private partial void LogRefused(PathString path, IPAddress? address);
}
